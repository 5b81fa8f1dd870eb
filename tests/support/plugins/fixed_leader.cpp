// A strategy for several members that was written from docs/extending and the SDK alone.
//
// The lowest id always leads. It syncs an entry before it sends it, so every follower's log is a
// prefix of its own. The log is never cut, and there are no checkpoints and no commands.
//
// Threads:   one thread does all the work. The host's threads touch only what mutex_ guards.
#define KVHOST_PLUGIN_REQUIRES_MINOR 3
#include <sys/eventfd.h>

#include <algorithm>
#include <chrono>
#include <future>
#include <kvhost/listen.hpp>
#include <kvhost/plugin.hpp>
#include <kvhost/replication_wire.hpp>
#include <list>
#include <map>
#include <mutex>
#include <random>
#include <thread>
#include <variant>

#include "fixed_leader_link.hpp"

namespace fixed_leader {
namespace {

using kvhost::Journal;
using kvhost::Result;
using kvhost::StateMachine;
using kvhost::Status;
using kvhost::StatusCode;
using Clock = std::chrono::steady_clock;

constexpr std::string_view kJournal = "fixed-leader";
constexpr uint64_t kTerm = 1;
constexpr int kTickMs = 50;

uint64_t random_bits() {
  std::random_device device;
  return std::uniform_int_distribution<uint64_t>(uint64_t{1} << 32, uint64_t{1} << 63)(device);
}

Result<uint64_t> stored_incarnation(const Journal& journal) {
  KVHOST_TRY_ASSIGN(const auto text, journal.get_meta("incarnation"));
  return uint64_t{std::stoull(text.value_or("0"))};
}

Status check_log(const Journal& journal, StateMachine state) {
  if (journal.opened().last >= state.applied().index) return {};
  return {StatusCode::CORRUPTION, "the log ends before the applied index"};
}

struct Entry {
  uint64_t now_ms = 0;
  std::string batch;
};

Result<Entry> read_entry(const Journal& journal, uint64_t index) {
  Entry entry;
  KVHOST_TRY(journal.read(index, 1, [&](const kvhost::JournalEntryView& stored) {
    if (stored.index != index) return;
    entry.now_ms = kvhost::ByteReader(stored.payload).number<uint64_t>("timestamp");
    entry.batch = stored.payload.substr(sizeof(uint64_t));
  }));
  return entry;
}

// Returns the encoded outcome.
Result<std::string> apply_entry(const Journal& journal, StateMachine state, uint64_t incarnation,
                                uint64_t index) {
  KVHOST_TRY_ASSIGN(const Entry entry, read_entry(journal, index));
  const kvh_ordered_batch batch{entry.now_ms, {entry.batch.data(), entry.batch.size()}};
  std::string outcome;
  KVHOST_TRY(state.apply({incarnation, kTerm, index}, {&batch, 1},
                         [&](uint64_t, const Status& status, const kvh_result* result) {
                           outcome = kvhost::encode_outcome(status, result);
                         }));
  return outcome;
}

struct Request {
  std::variant<kvhost::ProposalDone, kvhost::BarrierDone> done;
  std::vector<std::string> batches;
  Clock::time_point deadline;
  bool is_sent = false;
  uint64_t answered = 0;

  void fail(StatusCode code, const std::string& why) const {
    if (const auto* barrier = std::get_if<kvhost::BarrierDone>(&done)) {
      barrier->refuse({code, why});
    } else {
      std::get<kvhost::ProposalDone>(done).finish(
          {is_sent ? StatusCode::OUTCOME_UNKNOWN : code, why});
    }
  }
};

struct Peer {
  std::string id;
  std::string address;
  std::unique_ptr<Link> link = {};
  bool is_up = false;  // it has greeted, and the host has accepted its report
  uint64_t sent = 0;
  uint64_t stored = 0;
  uint64_t sent_commit = 0;
  Clock::time_point next_dial = {};
  Clock::time_point next_report = {};
};

class FixedLeader final : public kvhost::Replication {
 public:
  static constexpr auto kPeer =
      kvhost::options(kvhost::string("id").required().doc("the peer's node id"),
                      kvhost::address("address").required().doc("the peer's address"));
  static constexpr auto kOptions = kvhost::options(
      kvhost::address("listen", "127.0.0.1:10001").doc("where peers connect"),
      kvhost::tables("peers", kPeer).doc("the members; this node may be among them"));

  static Result<std::unique_ptr<FixedLeader>> create(kvhost::Context& context,
                                                     const kvhost::Config& config) {
    return std::make_unique<FixedLeader>(context, config);
  }
  static Status replay_log(const std::string& /*data_dir*/, const kvh_journal* journals,
                           StateMachine state) {
    KVHOST_TRY_ASSIGN(const auto journal, Journal::open(journals, kJournal));
    KVHOST_TRY(check_log(*journal, state));
    KVHOST_TRY_ASSIGN(const uint64_t incarnation, stored_incarnation(*journal));
    for (uint64_t index = state.applied().index + 1; index <= journal->opened().last; ++index) {
      const auto outcome = apply_entry(*journal, state, incarnation, index);
      if (!outcome) return outcome.error();
    }
    return {};
  }

  FixedLeader(const kvhost::Context& context, const kvhost::Config& config)
      : context_(context),
        id_(context.node().node_id),
        listen_(config.string("listen")),
        leader_(id_) {
    for (std::size_t i = 0; i < config.count("peers"); ++i) {
      const std::string key = kvhost::Config::element("peers", i);
      Peer peer{config.string(key + ".id"), config.string(key + ".address")};
      leader_ = std::min(leader_, peer.id);
      if (peer.id != id_) peers_.push_back(std::move(peer));
    }
    publish({});
  }
  ~FixedLeader() override { stop({}); }

  uint64_t traits() const override {
    return KVH_TRAIT_OWN_LOG | KVH_TRAIT_PEERS | KVH_TRAIT_COMMON_BASE | KVH_TRAIT_LEADER_READS |
           KVH_TRAIT_LINEARIZABLE;
  }

  Status attach(StateMachine state) override {
    state_ = state;
    KVHOST_TRY_ASSIGN(listener_, kvhost::listen_on(listen_));
    KVHOST_TRY(open_log());
    std::vector<std::string> others;
    others.reserve(peers_.size());
    for (const Peer& peer : peers_) others.push_back(peer.id);
    state_.set_members(others);
    state_.role_changed(leads() ? KVH_ROLE_LEADER : KVH_ROLE_FOLLOWER, {});
    wake_.reset(::eventfd(0, EFD_NONBLOCK | EFD_CLOEXEC));
    publish({});
    const std::lock_guard lock(mutex_);
    is_running_ = true;
    thread_ = std::thread([this] { work(); });
    return {};
  }

  void stop(kvhost::Deadline /*deadline*/) override {
    {
      const std::lock_guard lock(mutex_);
      is_running_ = false;
    }
    if (thread_.joinable()) thread_.join();
    listener_.fd.reset();
    journal_.reset();
  }

  void propose(const kvh_call& call, std::span<const std::string_view> batches,
               kvhost::ProposalDone done) override {
    if (batches.empty()) return done.finish({});
    submit({done, {batches.begin(), batches.end()}, deadline_of(call)});
  }
  void read_barrier(const kvh_call& call, kvhost::BarrierDone done) override {
    submit({done, {}, deadline_of(call)});
  }
  std::optional<kvhost::StrategyView> strategy_view() const override {
    const std::lock_guard lock(mutex_);
    return view_;
  }

 private:
  // Who waits for an entry's outcome. A null peer is this node.
  struct Origin {
    Peer* peer = nullptr;
    uint64_t request = 0;
  };

  bool leads() const { return id_ == leader_; }
  Peer* find(const std::string& id) {
    const auto found = std::ranges::find(peers_, id, &Peer::id);
    return found == peers_.end() ? nullptr : &*found;
  }
  bool can_serve() {
    if (!leads()) return find(leader_)->is_up;
    return 2 * std::ranges::count(peers_, true, &Peer::is_up) >= std::ssize(peers_);
  }
  // Any entry from before the start may have been acknowledged.
  uint64_t read_index() const { return std::max(commit_, journal_->opened().last); }

  Clock::time_point deadline_of(const kvh_call& call) const {
    if (call.deadline_ns != 0) return Clock::time_point(std::chrono::nanoseconds(call.deadline_ns));
    return Clock::now() + context_.node().request_timeout;
  }

  void submit(Request request) {
    std::unique_lock lock(mutex_);
    if (!is_running_) {
      lock.unlock();
      return request.fail(StatusCode::DRAINING, "the strategy is stopping");
    }
    inbox_.push_back(std::move(request));
    ::eventfd_write(wake_.get(), 1);
  }

  Status open_log() {
    KVHOST_TRY_ASSIGN(journal_, Journal::open(context_, kJournal));
    KVHOST_TRY(check_log(*journal_, state_));
    KVHOST_TRY_ASSIGN(incarnation_, stored_incarnation(*journal_));
    last_ = journal_->opened().last;
    applied_ = commit_ = state_.applied().index;
    if (incarnation_ != 0) return {};
    if (const auto base = state_.common_base()) return join(base->incarnation);
    if (state_.last_version() != 0 && !peers_.empty()) {
      return {StatusCode::NOT_SUPPORTED,
              "fixed-leader cannot copy this node's data; use kvctl cluster change-strategy"};
    }
    return leads() ? join(random_bits()) : Status();
  }

  Status join(uint64_t incarnation) {
    if (last_ == 0) KVHOST_TRY(append(0, {}));
    if (state_.last_version() != 0) KVHOST_TRY(journal_->put_meta("older-data", "1"));
    incarnation_ = incarnation;
    return journal_->put_meta("incarnation", std::to_string(incarnation));
  }

  Status append(uint64_t now_ms, std::string_view batch) {
    std::string payload;
    kvhost::ByteWriter(payload).number(now_ms);
    const kvhost::JournalEntryView entry{last_ + 1, kTerm, payload.append(batch)};
    const auto synced = std::make_shared<std::promise<Status>>();
    auto outcome = synced->get_future();
    journal_->append({&entry, 1}, [synced](const Status& status) { synced->set_value(status); });
    KVHOST_TRY(outcome.get());
    ++last_;
    return {};
  }

  void work() {
    Status failure;
    while (take_requests()) {
      if (failure.is_ok()) failure = turn();
      if (!failure.is_ok()) disconnect();
      publish(failure);
      std::erase_if(requests_, [](const auto& item) {
        const bool is_late = item.second.deadline <= Clock::now();
        if (is_late) item.second.fail(StatusCode::NO_QUORUM, "no quorum has answered");
        return is_late;
      });
      wait();
    }
    disconnect();
    for (const auto& [id, request] : requests_)
      request.fail(StatusCode::DRAINING, "the strategy is stopping");
  }

  bool take_requests() {
    const std::lock_guard lock(mutex_);
    for (Request& request : inbox_) {
      last_request_ += std::max<uint64_t>(request.batches.size(), 1);
      requests_.emplace(last_request_, std::move(request));
    }
    inbox_.clear();
    return is_running_;
  }

  void wait() {
    std::vector<pollfd> fds{{wake_.get(), POLLIN, 0}, {listener_.fd.get(), POLLIN, 0}};
    for (const auto& link : accepted_) fds.push_back(link->interest());
    for (const Peer& peer : peers_) {
      if (peer.link) fds.push_back(peer.link->interest());
    }
    ::poll(fds.data(), fds.size(), kTickMs);
    eventfd_t count = 0;
    ::eventfd_read(wake_.get(), &count);
  }

  void disconnect() {
    listener_.fd.reset();
    accepted_.clear();
    for (Peer& peer : peers_) set_link(peer, nullptr);
  }

  Status turn() {
    KVHOST_TRY(accept_peers());
    for (Peer& peer : peers_) KVHOST_TRY(talk_to(peer));
    if (can_serve()) KVHOST_TRY(send_requests());
    if (leads()) KVHOST_TRY(replicate());
    publish({});  // last_batch_index rises before a write is acknowledged
    return apply_committed();
  }

  void set_link(Peer& peer, std::unique_ptr<Link> link) {
    peer.link = std::move(link);
    peer.is_up = false;
    peer.sent_commit = 0;
    peer.next_report = {};
    peer.next_dial = Clock::now() + std::chrono::milliseconds(kTickMs);
    if (peer.link) peer.link->send(Type::kHello, incarnation_, last_, id_);
  }

  Status accept_peers() {
    const int fd = ::accept4(listener_.fd.get(), nullptr, nullptr, SOCK_NONBLOCK | SOCK_CLOEXEC);
    if (fd >= 0) accepted_.push_back(std::make_unique<Link>(fd));
    for (auto& link : accepted_) {
      link->transfer();
      const auto hello = link->next();
      if (!hello) continue;
      if (Peer* const peer = find(hello->body); peer != nullptr && hello->type == Type::kHello) {
        set_link(*peer, std::exchange(link, nullptr));
        KVHOST_TRY(on_hello(*peer, *hello));
      } else {
        link->reject();
      }
    }
    std::erase_if(accepted_, [](const auto& link) { return !link || link->is_broken(); });
    return {};
  }

  // Of each pair, the higher id connects.
  Status talk_to(Peer& peer) {
    if (!peer.link && peer.id < id_ && peer.next_dial <= Clock::now()) {
      set_link(peer, std::make_unique<Link>(dial(peer.address)));
    }
    if (!peer.link) return {};
    if (peer.next_report <= Clock::now()) {
      peer.link->send(Type::kReport, 0, 0, state_.report());
      peer.next_report = Clock::now() + std::chrono::seconds(1);
    }
    peer.link->transfer();
    while (const auto message = peer.link->next()) KVHOST_TRY(on_message(peer, *message));
    if (peer.link->is_broken()) set_link(peer, nullptr);
    return {};
  }

  Status on_hello(Peer& peer, const Message& hello) {
    if (hello.body != peer.id || (hello.id != 0 && incarnation_ != 0 && hello.id != incarnation_)) {
      peer.link->reject();
      return {};
    }
    // A peer without a log stores index 1 when it is adopted.
    peer.sent = peer.stored = std::max<uint64_t>(hello.number, 1);
    if (!leads() || hello.id != 0) return {};
    KVHOST_TRY_ASSIGN(const auto older_data, journal_->get_meta("older-data"));
    if (older_data) {
      peer.link->send(
          Type::kRefuse, 0, 0,
          "the cluster has data that is in no log, and fixed-leader sends no checkpoints");
    } else {
      peer.link->send(Type::kAdopt, incarnation_);
    }
    return {};
  }

  Status on_message(Peer& peer, const Message& message) {
    switch (message.type) {
      case Type::kHello:
        return on_hello(peer, message);
      case Type::kAdopt:
        return join(message.id);
      case Type::kRefuse:
        return {StatusCode::CONFLICT, message.body};
      case Type::kReport:
        peer.is_up = state_.peer_report(peer.id, message.body).is_ok();
        break;
      case Type::kEntry:
        if (message.id != last_ + 1)
          return {StatusCode::PROTOCOL_ERROR, "an entry is out of order"};
        KVHOST_TRY(append(message.number, message.body));
        peer.link->send(Type::kStored, last_);
        break;
      case Type::kStored:
        peer.stored = message.id;
        break;
      case Type::kCommit:
        commit_ = std::max(commit_, message.id);
        break;
      case Type::kPropose:
        return order({&peer, message.id}, message.body);
      case Type::kOutcome:
        return on_outcome(message.id, message.body);
      case Type::kBarrier:
        peer.link->send(Type::kGrant, message.id, state_.now_ms(), std::to_string(read_index()));
        break;
      case Type::kGrant:
        grant(message.id, std::stoull(message.body), message.number);
        break;
    }
    return {};
  }

  Status send_requests() {
    Peer* const leader = find(leader_);  // null on the leader
    for (auto next = requests_.begin(); next != requests_.end();) {
      auto& [id, request] = *next++;
      if (std::exchange(request.is_sent, true)) continue;
      if (!request.batches.empty()) {
        KVHOST_TRY(send_batches(leader, id - request.batches.size(), request.batches));
      } else if (leader != nullptr) {
        leader->link->send(Type::kBarrier, id);
      } else {
        grant(id, read_index(), state_.now_ms());
      }
    }
    return {};
  }

  Status send_batches(Peer* leader, uint64_t id, const std::vector<std::string>& batches) {
    for (const std::string& batch : batches) {
      ++id;
      if (leader != nullptr) {
        leader->link->send(Type::kPropose, id, 0, batch);
      } else {
        KVHOST_TRY(order({nullptr, id}, batch));
      }
    }
    return {};
  }

  Status order(Origin origin, std::string_view batch) {
    origins_[last_ + 1] = origin;
    return append(state_.now_ms(), batch);
  }

  Status replicate() {
    std::vector<uint64_t> stored{last_};
    for (const Peer& peer : peers_) stored.push_back(peer.stored);
    std::ranges::sort(stored);
    commit_ = std::max(commit_, stored[peers_.size() / 2]);
    for (Peer& peer : peers_) {
      if (!peer.is_up) continue;
      for (; peer.sent < last_; ++peer.sent) {
        KVHOST_TRY_ASSIGN(const Entry entry, read_entry(*journal_, peer.sent + 1));
        peer.link->send(Type::kEntry, peer.sent + 1, entry.now_ms, entry.batch);
      }
      if (std::exchange(peer.sent_commit, commit_) != commit_)
        peer.link->send(Type::kCommit, commit_);
    }
    return {};
  }

  Status apply_committed() {
    while (applied_ < commit_) {
      ++applied_;
      KVHOST_TRY_ASSIGN(const auto outcome, apply_entry(*journal_, state_, incarnation_, applied_));
      const auto waiting = origins_.extract(applied_);
      if (!waiting) continue;
      const Origin& origin = waiting.mapped();
      if (origin.peer == nullptr) {
        KVHOST_TRY(on_outcome(origin.request, outcome));
      } else if (origin.peer->link) {
        origin.peer->link->send(Type::kOutcome, origin.request, 0, outcome);
      }
    }
    return {};
  }

  // Reports the outcomes of a request in order. If a broken link has lost one, the request expires.
  Status on_outcome(uint64_t id, std::string_view bytes) {
    const auto found = requests_.lower_bound(id);
    if (found == requests_.end()) return {};
    Request& request = found->second;
    if (id + request.batches.size() != found->first + request.answered + 1) return {};
    KVHOST_TRY_ASSIGN(const auto outcome, kvhost::decode_outcome(bytes));
    const kvh_result result = outcome.result();
    const auto done = std::get<kvhost::ProposalDone>(request.done);
    done.result(request.answered++, outcome.status, outcome.has_result ? &result : nullptr);
    if (id != found->first) return {};
    requests_.erase(found);
    done.finish({});
    return {};
  }

  void grant(uint64_t id, uint64_t index, uint64_t now_ms) {
    if (const auto waiting = requests_.extract(id)) {
      std::get<kvhost::BarrierDone>(waiting.mapped().done).grant(index, now_ms);
    }
  }

  void publish(const Status& failure) {
    kvhost::StrategyView view{.cluster = "fixed-leader",
                              .leader = leader_,
                              .address = listen_,
                              .instance = std::to_string(incarnation_),
                              .term = kTerm,
                              .last_index = last_,
                              .last_batch_index = last_,
                              .commit_index = commit_,
                              .lacks_quorum = leads() && !can_serve(),
                              .obstacle = failure.message()};
    if (incarnation_ == 0) view.membership = KVH_MEMBERSHIP_WAITING;
    if (failure.is_ok() && !leads() && !can_serve()) view.obstacle = "no link to " + leader_;
    for (const Peer& peer : peers_) {
      view.peers.push_back({.id = peer.id,
                            .address = peer.address,
                            .is_connected = peer.is_up,
                            .match_index = leads() ? peer.stored : 0,
                            .instance = view.instance});
    }
    const std::lock_guard lock(mutex_);
    view_ = std::move(view);
  }

  const kvhost::Context context_;
  const std::string id_;
  const std::string listen_;
  std::string leader_;
  StateMachine state_{nullptr};
  std::unique_ptr<Journal> journal_;
  kvhost::ListeningSocket listener_;
  kvhost::ScopedFd wake_;
  std::vector<Peer> peers_;
  std::list<std::unique_ptr<Link>> accepted_;  // these have not greeted yet
  uint64_t incarnation_ = 0;
  uint64_t last_ = 0;
  uint64_t commit_ = 0;
  uint64_t applied_ = 0;
  // Random, so that no answer from before a restart matches a new request.
  uint64_t last_request_ = random_bits();
  std::map<uint64_t, Request> requests_;  // each batch has an id, and the key is the last one
  std::map<uint64_t, Origin> origins_;    // by index
  std::thread thread_;

  mutable std::mutex mutex_;
  bool is_running_ = false;
  std::vector<Request> inbox_;
  kvhost::StrategyView view_;
};

}  // namespace
}  // namespace fixed_leader

KVHOST_PLUGIN("org.example.fixed-leader", "1.0.0",
              kvhost::replication<fixed_leader::FixedLeader>("fixed-leader",
                                                             "the lowest id always leads"));
