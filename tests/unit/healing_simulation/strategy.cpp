#include "unit/healing_simulation/strategy.hpp"

#include <boost/json.hpp>
#include <utility>

#include "adapters/typed_view.hpp"
#include "protocol/host_contact.hpp"
#include "unit/healing_simulation/process.hpp"

namespace kvhost::simulation {
namespace {

constexpr Nanos kTick = 200 * kMillisecond;
constexpr Nanos kRequestTimeout = 3 * kSecond;
constexpr Nanos kCommandTimeout = 30 * kSecond;

}  // namespace

lf::ReplicaSettings Strategy::settings() const {
  lf::ReplicaSettings settings;
  settings.node_id = machine.id;
  settings.members = machine.peers;
  settings.is_rejoining = (monitor_->conditions() & KVH_STATE_REJOINING) != 0;
  settings.is_rolled_back = [this] {
    return (monitor_->conditions() & KVH_STATE_ROLLED_BACK) != 0;
  };
  settings.is_first_leader = machine.may_bootstrap;
  settings.is_seed = disk.is_seed && state_.applied.index == 0;
  settings.data_version = state_.writes.count();
  settings.heartbeat = 2 * kTick;
  // A member that misses about half a minute needs a checkpoint.
  settings.retain_min_bytes = 1;
  settings.retain_max_bytes = 1000;
  settings.now_ms = [this] { return now_ms(); };
  settings.applied = [this] {
    return state_.incarnation == replica_->state().incarnation ? state_.applied.index : 0;
  };
  settings.may_rebuild_from = [this](const std::string& id) {
    return monitor_->may_rebuild_from(id);
  };
  settings.seed = world.time.number() | 1;
  return settings;
}

void Strategy::attach(host::DiskMonitor& monitor) {
  monitor_ = &monitor;
  lf::Recovered recovered;
  recovered.state = lf::HardState::decode(disk.log.state).value_or(lf::HardState());
  lf::HardState& stored = recovered.state;
  if (stored.identity == 0) stored.identity = world.time.number() | 1;
  if (stored.installing && stored.installing->base.position != state_.applied) {
    stored.installing.reset();
  }
  disk.log.state = stored.encode();
  for (const auto& [index, entry] : disk.log.entries) {
    const uint64_t next = stored.base.position.index + 1 + recovered.entries.size();
    if (index == next && stored.incarnation != 0) recovered.entries.push_back(entry);
  }
  recovered.applied = stored.incarnation == 0 ? 0 : state_.applied.index;
  replica_ = std::make_unique<lf::Replica>(settings(), std::move(recovered));
  feed([&](lf::Replica& replica, lf::Actions& out) {
    replica.finish_install(world.time.now(), out);
    monitor_->log_opened(replica.log().last_index());
    replica.state_durable(state_.applied.index);
    replica.start(world.time.now(), out);
  });
  keys.step();
  after(world.time.below(kTick), [this] { tick(); });
  links.start();
}

void Strategy::end(Ending how) {
  const std::size_t kept =
      how == Ending::kPowerCut ? world.time.below(unsynced_.size() + 1) : unsynced_.size();
  for (std::size_t i = 0; i < kept; ++i) disk.log.carry_out(unsynced_[i]);
  if (how == Ending::kStop) disk.tables = state_;
  if (how != Ending::kPowerCut) links.hang_up();
}

void Strategy::after(Nanos delay, std::function<void()> then) const {
  world.time.after(delay,
                   [this, &on = machine, run = machine.run, then = std::move(then)]() mutable {
                     if (on.run != run) return;
                     on.is_paused ? after(100 * kMillisecond, std::move(then)) : then();
                   });
}

void Strategy::tick() {
  after(kTick, [this] { tick(); });
  if (machine.hangs_since == 0) keys.step();
  feed([&](lf::Replica& replica, lf::Actions& out) {
    replica.tick(world.time.now(), out);
    lf::heed_host(replica, monitor_->conditions(), out);
  });
}

void Strategy::feed(const std::function<void(lf::Replica&, lf::Actions&)>& input) {
  lf::Actions actions;
  input(*replica_, actions);
  replica_->settle(world.time.now(), actions);
  perform(std::move(actions));
}

void Strategy::perform(lf::Actions actions) {
  for (const std::string& line : actions.log) world.time.trace(machine.name(), line);
  for (const std::string& line : actions.warnings) world.time.trace(machine.name(), line);
  if (!actions.failure) return world.record.lost(machine.name() + ": " + actions.failure.message());
  if (actions.disown_from) owners_.erase(owners_.lower_bound(*actions.disown_from), owners_.end());
  for (const lf::Accepted& one : actions.accepted) owners_[one.first] = one.origin.request;
  for (lf::JournalOp& op : actions.journal) {
    if (unsynced_.empty()) after(2 * kMillisecond, [this] { sync_journal(); });
    unsynced_.push_back(std::move(op));
  }
  for (lf::Send& send : actions.sends) links.send(send.to, std::move(send.message));
  for (lf::Entry& entry : actions.applies) {
    if (unapplied_.empty()) after(kMillisecond, [this] { apply(); });
    unapplied_.push_back(std::move(entry));
  }
  for (const lf::LogRead& read : actions.reads)
    after(kMillisecond, [this, read] { read_log(read); });
  for (const lf::Answer& answer : actions.answers) finish(answer.origin.request, answer.status);
  for (const lf::NodeKey peer : actions.checkpoints) copies.offer(peer);
  if (actions.members_changed) links.drop_former_members();
  if (actions.greet_anew) links.drop_all();
}

// ---- the disk

void Strategy::sync_journal() {
  if (machine.hangs_since != 0) return after(kTick, [this] { sync_journal(); });
  const uint64_t sequence = unsynced_.back().sequence;
  for (const lf::JournalOp& op : std::exchange(unsynced_, {})) disk.log.carry_out(op);
  feed([&](lf::Replica& replica, lf::Actions& out) {
    replica.journal_done(sequence, world.time.now(), out);
  });
  while (!when_durable_.empty() && when_durable_.begin()->first <= sequence) {
    when_durable_.extract(when_durable_.begin()).mapped()();
  }
}

void Strategy::when_durable(uint64_t sequence, std::function<void()> then) {
  when_durable_.emplace(sequence, std::move(then));
}

void Strategy::read_log(const lf::LogRead& read) {
  std::vector<lf::Entry> entries;
  for (uint64_t i = read.from; i <= read.to && disk.log.entries.contains(i); ++i) {
    entries.push_back(disk.log.entries.at(i));
  }
  feed([&](lf::Replica& replica, lf::Actions& out) {
    replica.log_read(read.ticket, std::move(entries), world.time.now(), out);
  });
}

void Strategy::apply() {
  const bool had_failed = has_apply_failed_;
  for (const lf::Entry& entry : std::exchange(unapplied_, {})) {
    const bool is_batch = entry.kind() == lf::EntryKind::kBatch;
    const bool compares = is_batch && entry.body() == host::comparison_entry();
    const bool writes = is_batch && !compares;
    has_apply_failed_ = has_apply_failed_ || (writes && disk.block == Block::kHot);
    if (has_apply_failed_) break;
    if (writes) state_.writes.set(std::stoul(std::string(entry.body())));
    state_.applied = entry.position();
    state_.incarnation = replica_->state().incarnation;
    if (entry.index == 1 || (machine.hangs_since == 0 && world.time.one_in(40))) {
      disk.tables = state_;
    }
    if (const auto owner = owners_.extract(entry.index)) finish(owner.mapped(), {});
    if (!compares) continue;
    const uint64_t digest = std::hash<Writes>()(state_.writes) ^ state_.flaw;
    monitor_->compare(entry.index, entry.now_ms(),
                      [this, digest]() -> Result<std::optional<uint64_t>> {
                        KVHOST_TRY(machine.process->read_table());
                        return std::optional(digest);
                      });
  }
  feed([&](lf::Replica& replica, lf::Actions& out) {
    replica.state_durable(disk.tables.applied.index);
    replica.applied(state_.applied.index, world.time.now(), out);
    if (!has_apply_failed_ || had_failed) return;
    static_cast<void>(machine.process->read_table());
    replica.apply_failed(lf::testing::kCorruptTable, out);
  });
}

void Strategy::install(const State& state) {
  disk.tables = state_ = state;
  disk.block = Block::kIntact;
  has_apply_failed_ = false;
  unapplied_.clear();
  owners_.clear();
  monitor_->installed();
  feed([&](lf::Replica& replica, lf::Actions& out) {
    replica.finish_install(world.time.now(), out);
  });
}

// ---- requests

lf::Origin Strategy::expect(Done done) {
  waiting_[++requests_] = std::move(done);
  return {0, requests_};
}

void Strategy::finish(uint64_t request, const Status& status) {
  if (const auto waiter = waiting_.extract(request)) waiter.mapped()(status);
}

void Strategy::submit(std::string_view batch, Done done) {
  const Nanos now = world.time.now();
  feed([&](lf::Replica& replica, lf::Actions& out) {
    replica.propose(expect(std::move(done)), now + kRequestTimeout, {lf::draft_payload(batch)}, now,
                    out);
  });
}

void Strategy::write(std::size_t number, Done done) {
  submit(std::to_string(number), std::move(done));
}

void Strategy::propose(const kvh_call& /*call*/, std::string_view batch, ProposalDone done) {
  submit(batch,
         [done = std::move(done)](const Status& status) { done(host::WriteOutcome::of(status)); });
}

void Strategy::command(const kvh_call& /*call*/, std::string_view name, std::string_view arguments,
                       CommandDone done) {
  const boost::json::value node = boost::json::parse(arguments).at("node");
  world.record.commanded(machine, name, node.as_string());
  run_command(name, arguments, [done = std::move(done)](const Status& status) {
    done(status ? Result<std::string>("{}") : status);
  });
}

void Strategy::run_command(std::string_view name, std::string_view arguments, Done done) {
  const boost::json::value fields = boost::json::parse(arguments);
  const std::string node(fields.at("node").as_string());
  const lf::Origin origin = expect(std::move(done));
  after(kCommandTimeout, [this, origin] {
    finish(origin.request, {StatusCode::OUTCOME_UNKNOWN, "the command has timed out"});
  });
  feed([&](lf::Replica& replica, lf::Actions& out) {
    const Nanos now = world.time.now();
    if (name == "promote") return replica.promote(origin, false, now, out);
    if (name == "remove") return replica.remove_member(origin, lf::node_key(node), now, out);
    if (name == "transfer-leader") return replica.transfer(origin, lf::node_key(node), now, out);
    replica.add_member(origin, {node, std::string(fields.at("address").as_string())}, now, out);
  });
}

// ---- what the host sees

uint64_t Strategy::traits() const { return KVH_TRAIT_OWN_LOG | KVH_TRAIT_PEERS | KVH_TRAIT_HEALS; }

host::ReplicaFacts Strategy::facts() const {
  host::ReplicaFacts facts = copies.counts();
  facts.is_installing = copies.is_receiving();
  facts.applied_index = state_.applied.index;
  return facts;
}

support::ClusterView Strategy::view() const {
  StrategyView typed = lf::view_of(*replica_, world.time.now());
  typed.address = machine.address;
  return host::from_typed_view(std::move(typed), traits(), machine.id);
}

}  // namespace kvhost::simulation
