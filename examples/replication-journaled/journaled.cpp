// A replication strategy of one node that keeps its own log: a batch is ordered, made durable in
// the journal, applied, and only then acknowledged. After a crash the journal brings back what the
// engine had not written to tables.
//
// Threads:   propose() and read_barrier() on any thread, never blocking; one thread writes the
//            journal and applies. Proposals that come while it writes go into its next round: one
//            append, and one sync, for all of them.
// Lifetime:  every proposal is completed before stop() returns.
#include <condition_variable>
#include <deque>
#include <future>
#include <kvhost/plugin.hpp>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <thread>
#include <vector>

namespace {

using kvhost::Journal;
using kvhost::Status;
using kvhost::StatusCode;

// A strategy without peers needs no incarnation, and its leader never changes.
constexpr uint64_t kIncarnation = 0;
constexpr uint64_t kTerm = 1;

// Returns when the entries are durable.
Status append_durably(const Journal& journal, std::span<const kvhost::JournalEntryView> entries) {
  const auto end = std::make_shared<std::promise<Status>>();
  auto outcome = end->get_future();
  journal.append(entries, [end](const Status& status) { end->set_value(status); });
  return outcome.get();
}

// What an entry of the journal holds: the stamp, then the batch.
std::string to_payload(uint64_t now_ms, std::string_view batch) {
  std::string payload(sizeof(now_ms), '\0');
  for (std::size_t i = 0; i < sizeof(now_ms); ++i) {
    payload[i] = static_cast<char>(now_ms >> (8 * i));
  }
  return payload.append(batch);
}
kvh_ordered_batch to_batch(std::string_view payload) {
  kvh_ordered_batch batch{};
  for (std::size_t i = 0; i < sizeof(batch.now_ms) && i < payload.size(); ++i) {
    batch.now_ms |= uint64_t{static_cast<unsigned char>(payload[i])} << (8 * i);
  }
  const auto rest = payload.substr(std::min(payload.size(), sizeof(batch.now_ms)));
  batch.bytes = {rest.data(), rest.size()};
  return batch;
}

// Applies what the journal holds and the engine has lost.
Status replay(const Journal& journal, kvhost::StateMachine state_machine) {
  constexpr uint64_t kMostBytes = 4 << 20;
  const Journal::Bounds held = journal.opened();
  uint64_t next = state_machine.applied().index + 1;
  while (next >= held.first && next <= held.last) {
    std::vector<std::string> payloads;
    KVHOST_TRY(journal.read(next, kMostBytes, [&](const kvhost::JournalEntryView& entry) {
      payloads.emplace_back(entry.payload);
    }));
    if (payloads.empty()) break;
    std::vector<kvh_ordered_batch> batches;
    for (const auto& payload : payloads) batches.push_back(to_batch(payload));
    KVHOST_TRY(state_machine.apply({kIncarnation, kTerm, next}, batches, [](auto...) {}));
    next += batches.size();
  }
  if (next == held.last + 1) return {};
  return {StatusCode::CORRUPTION,
          "the journal \"journaled\" ends at entry " + std::to_string(held.last) +
              ", but does not continue the state at entry " + std::to_string(next)};
}

class Journaled final : public kvhost::Replication {
 public:
  static constexpr auto kOptions = kvhost::options(
      kvhost::integer("max_waiting", 10000)
          .min(1)
          .max(1000000)
          .unit("proposals")
          .doc("the maximum number of waiting proposals; more are refused as overloaded"));

  static kvhost::Result<std::unique_ptr<Journaled>> create(kvhost::Context& context,
                                                           const kvhost::Config& config) {
    const auto* const journals = context.service<kvh_journal>(KVH_SERVICE_JOURNAL);
    if (journals == nullptr)
      return Status(StatusCode::NOT_SUPPORTED, "the host provides no journal");
    return std::make_unique<Journaled>(journals,
                                       static_cast<std::size_t>(config.integer("max_waiting")));
  }
  // For kvctl verify, repair and cluster recover.
  static Status replay_log(const std::string& /*data_dir*/, const kvh_journal* journals,
                           kvhost::StateMachine state_machine) {
    KVHOST_TRY_ASSIGN(const auto journal, Journal::open(journals, "journaled"));
    return replay(*journal, state_machine);
  }
  Journaled(const kvh_journal* journals, std::size_t max_waiting)
      : journals_(journals), max_waiting_(max_waiting) {}
  ~Journaled() override { stop({}); }

  uint64_t traits() const override {
    return KVH_TRAIT_OWN_LOG | KVH_TRAIT_LEADER_READS | KVH_TRAIT_LINEARIZABLE;
  }

  Status attach(kvhost::StateMachine state_machine) override {
    state_machine_ = state_machine;
    KVHOST_TRY_ASSIGN(journal_, Journal::open(journals_, "journaled"));
    KVHOST_TRY(replay(*journal_, state_machine));
    next_index_ = journal_->opened().last + 1;
    state_machine.on_durable(
        [](void* self, const kvh_position* position) noexcept {
          // Entries up to this position are in tables and of no more use.
          (void)static_cast<Journaled*>(self)->journal_->truncate_before(position->index + 1);
        },
        this);
    state_machine.role_changed(KVH_ROLE_LEADER, {});
    const std::lock_guard lock(mutex_);
    is_running_ = true;
    thread_ = std::thread([this] { work(); });
    return {};
  }
  void stop(kvhost::Deadline) override {
    {
      const std::lock_guard lock(mutex_);
      is_running_ = false;
    }
    changed_.notify_all();
    if (thread_.joinable()) thread_.join();
    if (state_machine_) state_machine_->on_durable(nullptr, nullptr);
    state_machine_.reset();
    journal_.reset();
  }

  void propose(const kvh_call&, std::span<const std::string_view> batches,
               kvhost::ProposalDone done) override {
    Status refusal;
    {
      const std::lock_guard lock(mutex_);
      if (!is_running_) {
        refusal = {StatusCode::DRAINING, "the strategy is stopping"};
      } else if (waiting_.size() >= max_waiting_) {
        refusal = {StatusCode::OVERLOADED, "too many proposals are waiting"};
      } else {
        waiting_.push_back({{batches.begin(), batches.end()}, done});
      }
    }
    if (!refusal.is_ok()) return done.finish(refusal);
    changed_.notify_all();
  }
  void read_barrier(const kvh_call&, kvhost::BarrierDone done) override {
    std::unique_lock lock(mutex_);
    if (!is_running_) {
      lock.unlock();
      return done.refuse({StatusCode::DRAINING, "the strategy is stopping"});
    }
    const auto state_machine = *state_machine_;
    lock.unlock();
    done.grant(state_machine.applied().index, state_machine.now_ms());
  }
  std::optional<kvhost::StrategyView> strategy_view() const override {
    const std::lock_guard lock(mutex_);
    if (!is_running_) return kvhost::StrategyView{.membership = KVH_MEMBERSHIP_WAITING};
    const Journal::Bounds held = journal_->bounds();
    return kvhost::StrategyView{.term = kTerm,
                                .last_index = held.last,
                                .last_batch_index = held.last,
                                .commit_index = held.durable,
                                .obstacle = obstacle_,
                                .serves_reads = true};
  }

 private:
  struct Proposal {
    std::vector<std::string> batches;
    kvhost::ProposalDone done;
  };

  // One round after the other: all that waits is written with one append. What waits when it is
  // time to stop was accepted, and is still carried out.
  void work() {
    std::unique_lock lock(mutex_);
    for (;;) {
      changed_.wait(lock, [this] { return !is_running_ || !waiting_.empty(); });
      if (waiting_.empty()) return;
      const auto round = std::exchange(waiting_, {});
      lock.unlock();
      carry_out(round);
      lock.lock();
    }
  }
  void carry_out(const std::deque<Proposal>& round) {
    std::vector<std::string> payloads;
    for (const auto& proposal : round) {
      for (const auto& batch : proposal.batches) {
        payloads.push_back(to_payload(state_machine_->now_ms(), batch));
      }
    }
    std::vector<kvhost::JournalEntryView> entries;
    for (const auto& payload : payloads) {
      entries.push_back({next_index_ + entries.size(), kTerm, payload});
    }
    // After a failed append nobody knows what is in the journal: nothing may follow it.
    if (failure_.is_ok()) failure_ = append_durably(*journal_, entries);
    std::size_t first = 0;
    for (const auto& proposal : round) {
      const std::span mine = std::span(payloads).subspan(first, proposal.batches.size());
      first += mine.size();
      if (failure_.is_ok()) failure_ = apply(mine, proposal.done);
      if (!failure_.is_ok()) {
        const std::lock_guard lock(mutex_);
        obstacle_ = failure_.message();
      }
      proposal.done.finish(
          failure_.is_ok() ? Status() : Status(StatusCode::OUTCOME_UNKNOWN, failure_.message()));
    }
  }
  Status apply(std::span<const std::string> payloads, const kvhost::ProposalDone& done) {
    std::vector<kvh_ordered_batch> batches;
    for (const auto& payload : payloads) batches.push_back(to_batch(payload));
    const kvhost::Position first{kIncarnation, kTerm, next_index_};
    next_index_ += batches.size();
    return state_machine_->apply(
        first, batches, [&](uint64_t offset, const Status& status, const kvh_result* result) {
          done.result(offset, status, result);
        });
  }

  const kvh_journal* const journals_;
  std::unique_ptr<Journal> journal_;
  const std::size_t max_waiting_;
  std::optional<kvhost::StateMachine> state_machine_;  // from attach() until stop()

  // The thread's.
  uint64_t next_index_ = 1;
  Status failure_;

  mutable std::mutex mutex_;
  std::string obstacle_;
  std::condition_variable changed_;
  std::deque<Proposal> waiting_;
  bool is_running_ = false;
  std::thread thread_;
};

}  // namespace

KVHOST_PLUGIN("org.example.journaled", "1.0.0",
              kvhost::replication<Journaled>("journaled",
                                             "a single-node strategy that keeps its own log"));
