#include "adapters/replication_adapter.hpp"

#include <algorithm>
#include <new>
#include <optional>
#include <utility>

#include "adapters/typed_view.hpp"
#include "diagnosis/json_path.hpp"
#include "diagnosis/released_strategies.hpp"
#include "kvhost/detail/boundary.hpp"
#include "plugin/overdue_calls.hpp"
#include "plugin/plugin_words.hpp"
#include "replica/encrypted_batches.hpp"
#include "request/pending_call.hpp"
#include "support/watched_call.hpp"

namespace kvhost::host {
namespace {

constexpr uint64_t kProbeIntervalNs = 5'000'000'000;
// A client chooses its deadline, so a call that merely misses it proves no hang.
constexpr uint64_t kOverdueNs = 5'000'000'000;

constexpr const char* kFailedProbes =
    "two reads in a row have timed out, so the strategy or its disk may hang";

constexpr support::CallSite kPropose{"propose", true};
constexpr support::CallSite kReadBarrier{"read_barrier", true};
constexpr support::CallSite kDescribe = support::blocking_call("view, status or leader_hint");

CallDue due_of(const kvh_call& call) {
  return {call.deadline_ns != 0 ? call.deadline_ns : monotonic_ns() + kOverdueNs};
}

template <typename Call>
bool has_overdue(const CallOwner* owner) {
  const uint64_t now_ns = monotonic_ns();
  return OpenCalls<Call>::instance().any_of(owner, [now_ns](const Call& call) {
    return now_ns > call.due.at_ns && now_ns - call.due.at_ns > kOverdueNs;
  });
}

// The words of a failure, with the strategy's name.
Status words_of(const std::string& strategy, int32_t code, const kvh_error* error) {
  const Status status = plugin_words(code, error);
  if (!error_text(error).empty() || status.is_ok()) return status;
  return status.with_context("replication strategy " + strategy);
}

// Whether a result can be read: it and its lists have the sizes that they say.
bool is_readable(const kvh_result& result) {
  if (!KVH_COVERS(&result, kvh_result, failed_stride)) return false;
  const bool has_items =
      result.item_count == 0 ||
      (result.items != nullptr && result.item_stride >= KVH_SIZE_TO(kvh_op_result, version));
  return has_items &&
         (result.failed_count == 0 ||
          (result.failed != nullptr &&
           result.failed_stride >= KVH_SIZE_TO(kvh_failed_condition, current_version)));
}

WriteOutcome outcome_of(const std::string& strategy, Status status, const kvh_result* result) {
  if (result == nullptr || is_readable(*result)) return WriteOutcome::of(std::move(status), result);
  if (!status.is_ok()) return WriteOutcome::of(std::move(status));
  return WriteOutcome::of(
      Status(StatusCode::OUTCOME_UNKNOWN,
             "replication strategy " + strategy +
                 ": the result of a write has invalid sizes; this is a bug in the plugin"));
}

// A client that is sent elsewhere is told where, whatever the strategy's own words are.
Status with_leader(const ReplicationAdapter& adapter, Status status) {
  if (status.code() != StatusCode::NOT_LEADER) return status;
  const auto leader = status.detail(KVH_DETAIL_LEADER) ? std::nullopt : adapter.leader_hint();
  if (!leader) return status;
  return status.with_message(status.message() + "; the leader is " + *leader)
      .with(KVH_DETAIL_LEADER, *leader);
}

struct Proposal {
  const CallOwner* owner;
  const std::string& strategy;
  const ReplicationAdapter& adapter;
  std::vector<Proposed> writes;  // without their `done` once they have their results
  CallDue due;

  // The client is told at once: others of the group may have to wait for a quorum yet.
  static void on_result(void* ctx, uint64_t offset, int32_t code, const kvh_result* result,
                        const kvh_error* error) noexcept {
    detail::swallowed([&] {
      Ordering::ProposalDone done;
      std::optional<WriteOutcome> outcome;
      const ReplicationAdapter* adapter = nullptr;
      uint64_t count = 0;
      const bool is_open = OpenCalls<Proposal>::instance().with(ctx, [&](Proposal& mine) {
        if (offset >= mine.writes.size() || !mine.writes[offset].done) return;
        adapter = &mine.adapter;
        count = mine.writes[offset].count;
        outcome = outcome_of(mine.strategy, words_of(mine.strategy, code, error), result);
        done = std::exchange(mine.writes[offset].done, nullptr);
      });
      if (!is_open || !done) return CallOwner::tell_late_end(ctx);
      adapter->ended(count);
      outcome->status = with_leader(*adapter, std::move(outcome->status));
      done(std::move(*outcome));
    });
  }
  static void on_done(void* ctx, int32_t code, const kvh_error* error) noexcept {
    detail::swallowed([&] {
      const auto mine = OpenCalls<Proposal>::instance().take(ctx);
      if (mine == nullptr) return CallOwner::tell_late_end(ctx);
      const Status status = words_of(mine->strategy, code, error);
      if (status.code() == StatusCode::PLUGIN_ERROR) mine->owner->tell_fault(status);
      mine->finish(status);
    });
  }
  // Ends those that have no result.
  void finish(const Status& status) {
    const Status told = status.is_ok() ? Status(StatusCode::OUTCOME_UNKNOWN,
                                                "the replication strategy " + strategy +
                                                    " completed a proposal without a result")
                                       : with_leader(adapter, status);
    for (Proposed& write : writes) {
      if (!write.done) continue;
      adapter.ended(write.count);
      std::exchange(write.done, nullptr)(WriteOutcome::of(told));
    }
  }
};

struct Barrier {
  const CallOwner* owner;
  Ordering::BarrierDone done;
  const std::string& strategy;
  const ReplicationAdapter& adapter;
  StateMachine& machine;
  std::optional<kvh_barrier> granted;
  CallDue due;

  static void on_granted(void* ctx, const kvh_barrier* barrier) noexcept {
    detail::swallowed([&] {
      if (barrier == nullptr || !KVH_COVERS(barrier, kvh_barrier, now_ms)) return;
      const bool is_open =
          OpenCalls<Barrier>::instance().with(ctx, [&](Barrier& mine) { mine.granted = *barrier; });
      if (!is_open) CallOwner::tell_late_end(ctx);
    });
  }
  static void on_done(void* ctx, int32_t code, const kvh_error* error) noexcept {
    detail::swallowed([&] {
      auto mine = OpenCalls<Barrier>::instance().take(ctx);
      if (mine == nullptr) return CallOwner::tell_late_end(ctx);
      finish(std::move(mine), code, error);
    });
  }
  static void finish(std::unique_ptr<Barrier> mine, int32_t code, const kvh_error* error) {
    if (code != KVH_OK) {
      const Status status = words_of(mine->strategy, code, error);
      if (status.code() == StatusCode::PLUGIN_ERROR) mine->owner->tell_fault(status);
      return mine->done(with_leader(mine->adapter, status));
    }
    if (!mine->granted) {
      return mine->done(
          Status(StatusCode::PLUGIN_ERROR, "the replication strategy " + mine->strategy +
                                               " allowed a read but returned no read index"));
    }
    const uint64_t index = mine->granted->index;
    StateMachine& state = mine->machine;
    const std::shared_ptr<Barrier> shared(std::move(mine));
    state.when_applied(index, [shared, index] {
      if (shared->machine.applied_index() < index) {
        return shared->done(Status(StatusCode::DRAINING, "the replication strategy has stopped"));
      }
      // The other members may already accept writes under the next strategy.
      if (Status sealed = shared->machine.seal().refusal(); !sealed) return shared->done(sealed);
      shared->done(ReadBarrier{shared->granted->now_ms});
    });
  }
};

struct Command {
  const CallOwner* owner;
  Ordering::CommandDone done;
  const std::string& strategy;
  std::string answer;

  static void on_done(void* ctx, int32_t code, const kvh_error* error) noexcept {
    detail::swallowed([&] {
      const auto mine = OpenCalls<Command>::instance().take(ctx);
      if (mine == nullptr) return CallOwner::tell_late_end(ctx);
      const Status status = words_of(mine->strategy, code, error);
      if (status.code() == StatusCode::PLUGIN_ERROR) mine->owner->tell_fault(status);
      if (code != KVH_OK) return mine->done(status);
      mine->done(std::move(mine->answer));
    });
  }
  static int32_t on_answer(void* ctx, kvh_bytes piece) noexcept {
    return detail::guarded(nullptr, "command", [&]() -> int32_t {
      OpenCalls<Command>::instance().with(
          ctx, [&](Command& mine) { mine.answer.append(detail::to_view(piece)); });
      return KVH_OK;
    });
  }
};

// Other commands could change the members or discard the seal. A plain promotion is needed, because
// only a leader can abort a change of the strategy.
bool spares_seal(std::string_view command, std::string_view arguments) {
  if (command != "promote") return command == "status" || command == "transfer-leader";
  boost::system::error_code ignored;
  const auto parsed = boost::json::parse({arguments.data(), arguments.size()}, ignored);
  const auto* const force = support::member_of(parsed, {"force"});
  return parsed.is_object() && (force == nullptr || *force == false);
}

// Ends a call that the strategy answered at once, as its `done` would have.
template <typename Call>
void complete_unless_pending(void* call, int32_t code, const kvh_error& error) {
  if (code != KVH_PENDING) Call::on_done(call, code, &error);
}

template <typename Call>
void* open_call(Call call) {
  return OpenCalls<Call>::instance().add(std::make_unique<Call>(std::move(call)));
}

}  // namespace

ReplicationAdapter::ReplicationAdapter(const kvh_replication* table, void* self, std::string name,
                                       engine::Engine& engine, StatePlace place,
                                       std::shared_ptr<CallOwner> calls, const kvh_timer* timer,
                                       std::string node_id)
    : table_(table),
      self_(self),
      name_(std::move(name)),
      node_id_(std::move(node_id)),
      released_traits_(support::released_strategy(name_).traits),
      calls_(calls != nullptr ? std::move(calls) : CallOwner::make()),
      state_machine_(std::make_unique<StateMachine>(engine, name_, std::move(place),
                                                    (table->traits(self) & KVH_TRAIT_OWN_LOG) != 0
                                                        ? StateMachine::LogKeeper::kStrategy
                                                        : StateMachine::LogKeeper::kEngine)),
      gate_(std::make_unique<ProposalGate>(
          (table->traits(self) & KVH_TRAIT_GROUPS) != 0 ? timer : nullptr,
          [this](ProposalGroup& group) { send(group); })) {}

ReplicationAdapter::~ReplicationAdapter() { stopped(); }

void ReplicationAdapter::report_overdue_calls(uint64_t now_ns) {
  report_overdue<Proposal>(now_ns, "a write");
  report_overdue<Barrier>(now_ns, "a read");
}

Status ReplicationAdapter::attach() {
  kvh_error error = detail::make_error();
  const int32_t code = table_->attach(self_, state_machine_->table(), &error);
  if (code == KVH_OK) check_is_alone(view());
  return plugin_words(code, &error).with_context("replication strategy " + name_);
}

// Any sign of peers counts for the rest of the run, because a leader may lose sight of them.
void ReplicationAdapter::check_is_alone(const support::ClusterView& view) {
  Members* const members = state_machine_->members();
  if (members == nullptr) return;
  const uint32_t role = state_machine_->reported_role();
  has_shown_peers_ = has_shown_peers_ || (traits() & KVH_TRAIT_PEERS) != 0 ||
                     members->has_others() || !view.peers.empty() || state_machine_->has_followed();
  const bool leads = role == KVH_ROLE_LEADER || view.leader.value_or(node_id_) == node_id_;
  members->assume_alone(leads && !has_shown_peers_);
}

support::ClusterView ReplicationAdapter::supervise() {
  support::ClusterView view = strategy_view();
  check_is_alone(view);
  // A node that is not ready needs no probe, which would only count as a failed request.
  if (!view.obstacle.empty() || (view.leader && view.leader->empty())) {
    failed_probes_ = 0;
  } else {
    probe();
  }
  return view;
}

void ReplicationAdapter::probe() {
  if (monotonic_ns() < next_probe_ns_ || is_probing_.exchange(true)) return;
  next_probe_ns_ = monotonic_ns() + kProbeIntervalNs;
  kvh_call call = internal_call(next_probe_ns_);
  call.read_level = (traits() & KVH_TRAIT_LINEARIZABLE) != 0   ? KVH_READ_LINEARIZABLE
                    : (traits() & KVH_TRAIT_LEADER_READS) != 0 ? KVH_READ_LEADER
                                                               : KVH_READ_LOCAL;
  read_barrier(call, [this, due_ns = next_probe_ns_](const Result<ReadBarrier>& barrier) {
    if (barrier) has_passed_probe_ = true;
    // A quick refusal comes from a strategy that works, and that its view describes.
    const bool has_timed_out = !barrier && monotonic_ns() + kProbeIntervalNs / 2 > due_ns;
    const bool had_failed = do_probes_fail();
    failed_probes_ = has_timed_out ? failed_probes_ + 1 : 0;
    if (do_probes_fail() && !had_failed) calls_->log().error(kFailedProbes);
    is_probing_ = false;
  });
}

bool ReplicationAdapter::do_probes_fail() const { return failed_probes_ >= 2; }

bool ReplicationAdapter::may_lead() const {
  const ReplicaMonitor* const monitor = state_machine_->monitor();
  return !do_probes_fail() && (monitor == nullptr || monitor->may_lead());
}

support::ClusterView ReplicationAdapter::derived_view() const {
  const std::string text = status();
  support::ClusterView view = support::view_from_status(text, node_id_);
  const Members* const members = state_machine_->members();
  if (members == nullptr || !members->is_assumed_alone()) return view;
  view.is_alone = true;
  // It has no status, but a single node that serves reads has replayed its log.
  if (text == "{}" && has_passed_probe_) view.membership = "member";
  return view;
}

support::ClusterView ReplicationAdapter::strategy_view() const {
  if (is_hung()) {
    support::ClusterView view;
    view.membership = "waiting";
    view.obstacle = "a call has not returned, so the strategy or its disk hangs";
    return view;
  }
  const support::WatchedCall watched(kDescribe, self_);
  const Result<StrategyView> typed = detail::ask_for_view(table_, self_);
  return typed.status().code() == StatusCode::NOT_SUPPORTED
             ? derived_view()
             : from_typed_view(typed, traits(), node_id_);
}

support::ClusterView ReplicationAdapter::view() const {
  support::ClusterView view = strategy_view();
  if (view.leader == node_id_ && !view.peers.empty() && !may_lead()) view.leader = "";
  if (!view.obstacle.empty()) return view;
  if (do_probes_fail()) {
    view.obstacle = kFailedProbes;
    view.serves_reads = false;
  }
  const bool has_hung_write = has_overdue<Proposal>(calls_.get());
  if (has_hung_write || has_overdue<Barrier>(calls_.get())) {
    view.obstacle = std::string(has_hung_write ? "a write" : "a read") +
                    " is overdue, so the strategy or its disk may hang";
    view.serves_reads = false;
  }
  return view;
}

void ReplicationAdapter::stopping() {
  gate_->close();
  state_machine_->interrupt_transfers();
}

void ReplicationAdapter::stopped() {
  stopping();
  state_machine_->detach();
  // What a faulty strategy has never ended. What it ends from now on reaches nobody.
  const std::string words =
      "the replication strategy " + name_ + " stopped before completing this request";
  const Status lost{StatusCode::OUTCOME_UNKNOWN, words};
  for (auto& call : OpenCalls<Proposal>::instance().take_all_of(calls_.get())) call->finish(lost);
  for (auto& call : OpenCalls<Barrier>::instance().take_all_of(calls_.get())) {
    call->done(Status(StatusCode::DRAINING, words));
  }
  for (auto& call : OpenCalls<Command>::instance().take_all_of(calls_.get())) call->done(lost);
}

uint64_t ReplicationAdapter::traits() const { return table_->traits(self_) | released_traits_; }

Status ReplicationAdapter::check_trusted() const {
  const ReplicaMonitor* const monitor = state_machine_->monitor();
  if (monitor == nullptr || !monitor->is_withdrawn()) return {};
  return {StatusCode::NO_QUORUM,
          "this node's data cannot be trusted; use another node, and see `kvctl doctor`"};
}

Status ReplicationAdapter::admit(std::string_view batch) const {
  KVHOST_TRY(check_trusted());
  const Members* const members = state_machine_->members();
  return members == nullptr ? Status() : members->admit(batch);
}

void ReplicationAdapter::propose(const kvh_call& call, std::string_view batch, ProposalDone done) {
  if (const Status refusal = admit(batch); !refusal) return done(WriteOutcome::of(refusal));
  gate_->propose(call, batch, std::move(done));
}

void ReplicationAdapter::propose_later(const kvh_call& call, const engine::WriteBatch& batch,
                                       ProposalDone done) {
  if (const Status refusal = admit(batch.bytes()); !refusal) return done(WriteOutcome::of(refusal));
  gate_->propose_later(call, batch.bytes(), std::max(batch.op_count(), 1U), std::move(done));
}

void ReplicationAdapter::start_proposals() { gate_->start(); }
void ReplicationAdapter::hurry_proposals() { gate_->hurry(); }

void ReplicationAdapter::send(ProposalGroup& group) {
  const std::size_t count = group.batches.size();
  std::vector<Proposed> writes(count);
  Members* const members = state_machine_->members();
  const std::vector<std::string> encrypted =
      encrypt_group(members == nullptr ? engine::kPlaintext : members->keys().write_key(), group);
  void* const proposal = open_call(Proposal{calls_.get(), name_, *this, {}, due_of(group.call)});
  // From here on nothing throws: the writes change hands. `group` keeps their bytes.
  for (std::size_t i = 0; i < count; ++i) {
    writes[i] = {{}, std::move(group.writes[i].done), group.writes[i].count};
  }
  OpenCalls<Proposal>::instance().with(proposal,
                                       [&](Proposal& mine) { mine.writes = std::move(writes); });
  kvh_error error = detail::make_error();
  const support::WatchedCall watched(kPropose, self_);
  const int32_t code =
      table_->propose(self_, &group.call, group.batches.data(), count,
                      {&Proposal::on_result, proposal}, {&Proposal::on_done, proposal}, &error);
  complete_unless_pending<Proposal>(proposal, code, error);
}

void ReplicationAdapter::read_barrier(const kvh_call& call, BarrierDone done) {
  if (const Status refusal = check_trusted(); !refusal) return done(refusal);
  void* const barrier = open_call(Barrier{calls_.get(), std::move(done), name_, *this,
                                          *state_machine_, std::nullopt, due_of(call)});
  kvh_error error = detail::make_error();
  const support::WatchedCall watched(kReadBarrier, self_);
  const int32_t code = table_->read_barrier(self_, &call, {&Barrier::on_granted, barrier},
                                            {&Barrier::on_done, barrier}, &error);
  complete_unless_pending<Barrier>(barrier, code, error);
}

std::optional<std::string> ReplicationAdapter::leader_hint() const {
  std::string hint;
  const support::WatchedCall watched(kDescribe, self_);
  if (KVH_HAS(table_, kvh_replication, leader_hint) && !is_hung() &&
      table_->leader_hint(self_, detail::string_sink(hint)) == KVH_OK && !hint.empty()) {
    return hint;
  }
  hint = state_machine_->leader_advertise();
  if (hint.empty()) return std::nullopt;
  return hint;
}

void ReplicationAdapter::note_removal(std::string_view arguments) {
  boost::system::error_code ignored;  // The strategy reports invalid arguments.
  const boost::json::value fields = boost::json::parse(arguments, ignored);
  ReplicaMonitor* const monitor = state_machine_->monitor();
  for (const char* const name : {"node", "id"}) {
    const std::string id = support::text_at(fields, {name});
    if (monitor != nullptr && !id.empty()) monitor->note_removal(id);
  }
}

ReplicaFacts ReplicationAdapter::facts() const {
  const StateTransfer::Counts transfers = state_machine_->transfers();
  const uint32_t role = state_machine_->role();
  const bool is_deposed = role == KVH_ROLE_LEADER && state_machine_->members() != nullptr &&
                          state_machine_->members()->has_others() && !may_lead();
  return {is_deposed ? KVH_ROLE_FOLLOWER : role, state_machine_->applied_index(),
          state_machine_->durable_index(), transfers.checkpoints_opened,
          transfers.checkpoint_bytes_read, transfers.installs_begun,
          transfers.installs_committed,    transfers.install_bytes_written,
          state_machine_->is_installing()};
}

std::string ReplicationAdapter::status() const {
  std::string text;
  const support::WatchedCall watched(kDescribe, self_);
  if (!KVH_HAS(table_, kvh_replication, status) || is_hung() ||
      table_->status(self_, detail::string_sink(text)) != KVH_OK || text.empty()) {
    return "{}";
  }
  return text;
}

void ReplicationAdapter::command(const kvh_call& call, std::string_view name,
                                 std::string_view arguments, CommandDone done) {
  if (!KVH_HAS(table_, kvh_replication, command)) {
    done(Status(StatusCode::NOT_SUPPORTED,
                "the replication strategy " + name_ + " has no commands"));
    return;
  }
  if (Status sealed = state_machine_->seal().refusal(); !sealed && !spares_seal(name, arguments)) {
    return done(sealed);
  }
  void* const command = open_call(Command{calls_.get(), std::move(done), name_, {}});
  kvh_error error = detail::make_error();
  const int32_t code =
      table_->command(self_, &call, detail::to_bytes(name), detail::to_bytes(arguments),
                      {&Command::on_answer, command}, {&Command::on_done, command}, &error);
  complete_unless_pending<Command>(command, code, error);
}

}  // namespace kvhost::host
