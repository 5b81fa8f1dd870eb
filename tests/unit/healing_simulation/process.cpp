#include "unit/healing_simulation/process.hpp"

#include <algorithm>
#include <boost/describe/enum_to_string.hpp>
#include <utility>

#include "kvhost/engine/state_directory.hpp"
#include "protocol/host_contact.hpp"

namespace kvhost::simulation {

Process::Process(World& world, Machine& machine, bool is_on_scratch)
    : world_(world),
      machine_(machine),
      disk_(is_on_scratch ? scratch_ : machine.disk),
      strategy_(world, machine, disk_) {}

Result<std::unique_ptr<Process>> Process::start(World& world, Machine& machine,
                                                host::RejoinStart rejoin) {
  constexpr std::chrono::seconds kCheckInterval{20};
  std::unique_ptr<Process> process(new Process(world, machine, !rejoin.corruption.empty()));
  KVHOST_TRY_ASSIGN(process->monitor_,
                    host::DiskMonitor::open(
                        {*machine.files, *process, &process->strategy_, *process},
                        {kDataDir, machine.id, kCheckInterval, false, ""}, std::move(rejoin)));
  process->strategy_.attach(*process->monitor_);
  process->strategy_.after(world.time.below(250 * kMillisecond),
                           [self = process.get()] { self->run_steps(0); });
  return process;
}

void Process::run_steps(uint64_t quarter) {
  strategy_.after(250 * kMillisecond, [this, quarter] { run_steps(quarter + 1); });
  if (quarter % 2 == 0) monitor_->look();
  if (machine_.hangs_since != 0) return;
  if (quarter % 2 == 1) monitor_->look_at_files(machine_.capacity == 0);
  monitor_->beat();
  monitor_->read_some();
  applied_.pop_front();
  applied_.push_back(applied().index);
  if (machine_.capacity == 0) std::ranges::fill(applied_, 0);
}

void Process::end(Ending how) {
  strategy_.end(how);
  if (how == Ending::kStop) monitor_->close();
}

bool Process::stop() {
  const bool lacked_space = machine_.lacks_space();
  strategy_.after(10 * kMillisecond, [this, &world = world_, &machine = machine_, lacked_space] {
    const host::RejoinEnd end = monitor_->end();
    world.end(machine, Ending::kStop);
    if (end.restarts) return world.start(machine);
    machine.exit = end.failure;
    world.record.exited(machine, lacked_space);
  });
  return true;
}

support::NodeStatus Process::status() const {
  support::NodeStatus status;
  status.node.id = machine_.id;
  status.engine.emplace().version = strategy_.state().writes.count();
  status.replication.strategy = kStrategy;
  status.replication.role = role() == KVH_ROLE_LEADER ? "leader" : "follower";
  status.replication.applied_index = applied().index;
  status.replication.traits = support::trait_names(strategy_.traits());
  status.replication.view = strategy_.view();
  status.disk = monitor_->health();
  return status;
}

Status Process::table_fault() const {
  if (machine_.do_reads_fail) return {StatusCode::IO_ERROR, "pread: Input/output error"};
  return disk_.block == Block::kIntact ? Status() : lf::testing::kCorruptTable;
}

Status Process::read_table() {
  Status read = table_fault();
  if (read) return read;
  const auto folder = engine::active_state_directory(*machine_.files, kDataDir);
  noted_ = {folder.value_or(kDataDir) + "/tables/000001.sst"};
  return read;
}

int64_t Process::steady_ms() const {
  return static_cast<int64_t>(world_.time.now() / kMillisecond);
}

uint32_t Process::role() const { return lf::role_number(replica()); }

kvh_position Process::applied() const {
  const State& state = strategy_.state();
  return {state.incarnation, state.applied.epoch.counter, state.applied.index};
}

std::chrono::nanoseconds Process::longest_log_wait() const {
  const Nanos since = machine_.hangs_since;
  return std::chrono::nanoseconds(since == 0 ? 0 : world_.time.now() - since);
}

void Process::note(host::Decision decision) {
  world_.record.count(boost::describe::enum_to_string(decision, ""));
}

void Process::log(engine::LogLevel /*level*/, std::string_view text) {
  world_.time.trace(machine_.name(), text);
}

}  // namespace kvhost::simulation
