#include "unit/healing_simulation/world.hpp"

#include <algorithm>

#include "kvhost/datadir/strategy_record.hpp"
#include "unit/healing_simulation/process.hpp"

namespace kvhost::simulation {
namespace {

// What opening the database and the log would find.
std::string corruption_of(const Disk& disk) {
  if (disk.is_unopenable) return "the MANIFEST is corrupt";
  const auto state = lf::HardState::decode(disk.log.state);
  const uint64_t applied = disk.tables.applied.index;
  if (state && state->installing && state->installing->base.position == disk.tables.applied) {
    return {};
  }
  if (!state || state->incarnation == 0) return applied == 0 ? "" : "the log is missing";
  const uint64_t base = state->base.position.index;
  const uint64_t last = disk.log.entries.empty() ? 0 : disk.log.entries.rbegin()->first;
  const bool fits = (applied >= base || base == 1) && applied <= std::max(base, last);
  return fits ? "" : "the log does not fit the tables";
}

}  // namespace

Machine& World::add_machine(const std::string& id) {
  Machine& machine = machines.emplace_back(id, "m" + std::to_string(machines.size() + 1) + ":1");
  machine.keys = keys;
  return machine;
}

Machine* World::at(const std::string& address) {
  const auto found = std::ranges::find(machines, address, &Machine::address);
  return found == machines.end() ? nullptr : &*found;
}

void World::start(Machine& machine) {
  if (machine.process != nullptr || machine.is_retired) return;
  ++machine.run;
  machine.exit = run_main(machine);
  if (machine.exit.code() == StatusCode::ENCRYPTION_KEY_MISSING) {
    // The operator starts it again with the key.
    time.narrate(machine.name() + " lacks its key");
    record.count("a member lacks its key");
    machine.exit = {};
  }
  if (!machine.exit) record.exited(machine, machine.lacks_space());
}

Status World::run_main(Machine& machine) {
  engine::FileSystem& files = *machine.files;
  host::RejoinStart rejoin;
  KVHOST_TRY_ASSIGN(rejoin.marker, host::resume_rejoin(files, kDataDir));
  if (!machine.has("CURRENT")) {
    machine.disk = {};
    KVHOST_TRY(host::write_feature_level(files, kDataDir, host::kHealingLevel));
    KVHOST_TRY(host::replace_file(files, kDataDir, "CURRENT", ""));
  }
  const engine::KeyId key = machine.disk.write_key;
  if (key != engine::kPlaintext && std::ranges::count(machine.keys, key) == 0) {
    return {StatusCode::ENCRYPTION_KEY_MISSING, "the key of the MANIFEST is missing"};
  }
  if (const std::string cause = corruption_of(machine.disk); !cause.empty()) {
    KVHOST_TRY_ASSIGN(rejoin,
                      host::start_on_scratch(files, {kDataDir, kStrategy, cause, "", true}));
  }
  KVHOST_TRY_ASSIGN(machine.process, Process::start(*this, machine, std::move(rejoin)));
  return {};
}

void World::end(Machine& machine, Ending how) {
  if (machine.process == nullptr) return;
  if (how == Ending::kStop && machine.hangs_since != 0) how = Ending::kKill;
  machine.process->end(how);
  if (how == Ending::kKill) machine.files->kill_process();
  if (how == Ending::kPowerCut) machine.files->crash({time.one_in(2), time.number()});
  machine.process.reset();
  machine.is_paused = false;
  ++machine.run;
}

Machine* World::leader() {
  Machine* newest = nullptr;
  for (Machine& machine : machines) {
    if (machine.process == nullptr || machine.process->monitor().is_withdrawn()) continue;
    const lf::Replica& replica = machine.process->replica();
    if (!replica.is_serving() || replica.lacks_quorum(time.now())) continue;
    if (newest == nullptr || newest->process->replica().epoch() < replica.epoch()) {
      newest = &machine;
    }
  }
  return newest;
}

}  // namespace kvhost::simulation
