#include "unit/healing_simulation/record.hpp"

#include <algorithm>
#include <utility>

#include "unit/healing_simulation/process.hpp"

namespace kvhost::simulation {
namespace {

constexpr Nanos kStep = 500 * kMillisecond;
// In this time a fact is stored and reported, and every peer in contact has acted on it.
constexpr Nanos kSpreading = 3 * kSecond;
// A handover or a new greeting interrupts the writes for less than this.
constexpr Nanos kLongestInterruption = 4 * kSecond;

// A checkpoint that the receiver's log could also have led to does not serve to catch up.
bool is_rebuild(const Machine& receiver, const State& copy) {
  const lf::Replica& replica = receiver.process->replica();
  return replica.is_corrupt() && !replica.is_fresh() &&
         copy.applied.index <= replica.log().last_index() + 2;
}

// Whether the last committed membership has two voters, which each write needs.
bool is_pair(const World& world) {
  const lf::Replica* newest = nullptr;
  for (const Machine& machine : world.machines) {
    if (machine.process == nullptr) continue;
    const lf::Replica& replica = machine.process->replica();
    if (newest == nullptr || replica.commit_index() > newest->commit_index()) newest = &replica;
  }
  return newest != nullptr && newest->own_hello("").details->members.size() == 2 &&
         newest->members().chosen_write_quorum != 1;
}

}  // namespace

void Record::start() {
  acknowledged_at_ = disturbed_at_ = world_.time.now();
  step();
}

void Record::count(std::string_view what) {
  const auto found = tally_.find(what);
  ++(found == tally_.end() ? tally_[std::string(what)] : found->second);
}

void Record::broken(int rule, const std::string& what) {
  world_.time.end("rule " + std::to_string(rule) + ": " + what);
}

void Record::lost(const std::string& what) {
  has_unwitnessed_rollback_ ? excuse("a rollback had no witness") : broken(1, what);
}

void Record::excuse(const std::string& known_fault) {
  if (!world_.time.has_ended()) count("excused: " + known_fault);
  world_.time.end("");
}

Record::Notes& Record::notes_of(const Machine& machine) {
  Notes& notes = notes_[&machine];
  if (notes.run != machine.run) {
    notes = {};
    notes.run = machine.run;
  }
  return notes;
}

// ---- the client

void Record::step() {
  world_.time.after(kStep, [this] { step(); });
  write();
  check_availability();
  check_turns();
  for (Machine& machine : world_.machines) {
    if (machine.process != nullptr) check_member(machine);
  }
}

void Record::write() {
  Machine* const leader = world_.leader();
  if (leader == nullptr || leader->is_paused) return;
  const std::size_t number = next_write_++ % kMostWrites;
  Strategy& strategy = leader->process->strategy();
  strategy.write(number, [this, &strategy, number, before = acknowledged_](const Status& status) {
    if (!status) return;
    if ((before & ~strategy.state().writes).any()) lost("the leader lacks acknowledged writes");
    acknowledged_.set(number);
    acknowledged_at_ = world_.time.now();
  });
}

bool Record::do_writes_succeed() const { return world_.time.now() - acknowledged_at_ < kSecond; }

void Record::recovered(const Writes& kept) {
  acknowledged_ &= kept;
  disturb();
}

// ---- rule 1: no step gives up what may be the only copy

bool Record::has_alarmed(const Machine& machine) const {
  return machine.disk.alarmed_at != 0 && world_.time.now() - machine.disk.alarmed_at > kSpreading;
}

void Record::check_source(Machine& source, uint64_t flaw, const Machine& receiver) {
  if (!has_alarmed(source) && !has_alarmed(receiver)) return;
  for (const auto& [id, member] : members) {
    const Disk& disk = member->disk;
    if (disk.tables.flaw == flaw || !has_alarmed(*member) || disk.is_unopenable) continue;
    if (member->process == nullptr || member->process->monitor().is_withdrawn()) continue;
    broken(1,
           receiver.name() + " copies " + source.name() + ", which is known to differ from " + id);
  }
}

void Record::installs(Machine& receiver, Machine& sender, const State& copy) {
  count(is_rebuild(receiver, copy) ? "a rebuild ends" : "a member catches up by a checkpoint");
  if (is_rebuild(receiver, copy)) check_source(sender, copy.flaw, receiver);
  receiver.disk.alarmed_at = 0;
  notes_of(receiver).failed_rebuilds.clear();
}

void Record::copy_began(Machine& receiver, const State& copy) {
  if (!is_rebuild(receiver, copy)) return;
  std::vector<Nanos>& attempts = notes_of(receiver).failed_rebuilds;
  attempts.push_back(world_.time.now());
  const std::size_t count = attempts.size();
  if (receiver.lacks_space() && count > 2) {
    broken(1, receiver.name() + " keeps copying although it lacks the space");
  }
  if (receiver.do_copies_fail && count > 5 &&
      attempts.back() - attempts[count - 6] < 30 * kSecond) {
    broken(2, receiver.name() + " repeats a failing rebuild without waiting longer");
  }
}

// ---- rule 2: no step costs more availability than the fault did

void Record::disturb() { disturbed_at_ = world_.time.now(); }

void Record::check_availability() {
  if (world_.time.now() - acknowledged_at_ < kLongestInterruption) return;
  if (disturbed_at_ + 2 * kSpreading > acknowledged_at_) return;
  // A rolled-back member must stop whenever it learns of that.
  const auto is_rolled_back = [](const Machine& machine) { return machine.disk.is_rolled_back; };
  if (std::ranges::any_of(world_.machines, is_rolled_back)) return disturb();
  broken(2, "the writes have stopped although no fault has stopped them");
}

void Record::check_turns() {
  const auto rebuilds = [](const Machine& machine) {
    return machine.process != nullptr && machine.process->replica().is_rebuilding();
  };
  const Nanos now = world_.time.now();
  const bool is_calm = now - disturbed_at_ > 2 * kSpreading && !world_.are_reports_late &&
                       world_.cuts.empty() &&
                       std::ranges::none_of(world_.machines, &Machine::is_paused);
  if (!is_calm || std::ranges::count_if(world_.machines, rebuilds) < 2) took_turns_at_ = now;
  if (now - took_turns_at_ > kSpreading) broken(2, "two members rebuild their tables together");
}

// ---- rule 3: no step changes the operator's membership

void Record::commanded(Machine& leader, std::string_view command, std::string_view node) {
  count("the host commands " + std::string(command));
  const auto member = members.find(std::string(node));
  if (command == "add" && member == members.end()) {
    broken(3, "the leader adds " + std::string(node) + ", which the operator has removed");
  } else if (command == "add") {
    check_source(leader, leader.process->strategy().state().flaw, *member->second);
  }
  if (command != "remove" || member == members.end()) return;
  Machine& machine = *member->second;
  const Disk& disk = machine.disk;
  if (disk.tables.applied.index == 0 || disk.is_rolled_back || machine.has("REJOIN")) return;
  // A leader that has only the old address, and has never met the member elsewhere, cannot know.
  const lf::Member* const listed = leader.peers.find(lf::node_key(machine.id));
  if (listed != nullptr && listed->address != machine.address &&
      notes_of(leader).links[&machine] < 3) {
    return excuse("the files keep the address of a stale copy");
  }
  broken(3, "the leader removes " + machine.name() + " for another machine");
}

// ---- rule 4: evidence of a rollback spreads

void Record::rolled_back(Machine& machine, bool can_know) {
  machine.disk.is_rolled_back = true;
  machine.disk.can_know_of_rollback = can_know;
}

void Record::note_refusal(Machine& witness, Machine& suspect) {
  const auto report = host::HealthReport::from_json(suspect.process->monitor().report());
  const auto refused = host::HealthReport::from_json(witness.process->monitor().report())->refused;
  const bool is_refused = std::ranges::count(refused, report->process) != 0;
  // A peer that accepts a stale copy's mark holds it against the member afterwards.
  const auto member = members.find(suspect.id);
  if (!is_refused && member != members.end() && member->second != &suspect &&
      !witness.process->monitor().is_withdrawn() && !witness.process->replica().is_fresh()) {
    has_unwitnessed_rollback_ = true;
  }
  if (!is_refused || suspect.hangs_since != 0) return;
  Notes& notes = notes_of(suspect);
  if (notes.refusals++ == 0) notes.refused_since = world_.time.now();
  if (notes.refusals > 8 && world_.time.now() - notes.refused_since > kSpreading &&
      suspect.capacity != 0) {
    suspect.disk.can_know_of_rollback = true;
  }
}

void Record::greeted(Machine& one, Machine& other, bool is_linked) {
  for (auto [suspect, peer] : {std::pair(&one, &other), std::pair(&other, &one)}) {
    if (!suspect->disk.is_rolled_back || suspect->process->replica().is_fresh()) continue;
    // A short log is refilled on the word of the other voter, whose own rollback nobody has
    // noticed.
    const bool trusts_stale_peer = suspect->disk.short_log_lacks != 0 &&
                                   peer->disk.is_rolled_back && !peer->disk.can_know_of_rollback;
    if (!is_linked) {
      note_refusal(*peer, *suspect);
    } else if (suspect->disk.can_know_of_rollback && suspect->disk.short_log_lacks != 0 &&
               (suspect->disk.is_refilling || is_pair(world_))) {
      suspect->disk.is_refilling = true;  // The other has every write, so this excuses no loss.
    } else if (suspect->disk.can_know_of_rollback && !trusts_stale_peer) {
      broken(4,
             suspect->name() + " links with " + peer->name() + " after its rollback was noticed");
    } else {
      has_unwitnessed_rollback_ = true;
    }
  }
}

// ---- rule 5, and false alarms

void Record::check_member(Machine& machine) {
  for (const auto& [id, member] : members) {
    const Links& links = machine.process->strategy().links;
    if (links.machine_of(lf::node_key(id)) == member && !machine.is_paused) {
      ++notes_of(machine).links[member];
    }
  }
  const support::DiskHealth health = machine.process->monitor().health();
  Disk& disk = machine.disk;
  if (disk.is_refilling &&
      machine.process->strategy().state().applied.index >= disk.short_log_lacks) {
    disk.is_refilling = disk.can_know_of_rollback = false;
    disk.is_rolled_back = std::exchange(disk.was_rolled_back, false);
    disk.short_log_lacks = 0;
  }
  if (health.differing_members.empty() && disk.alarmed_at != 0 && health.last_comparison_ms != 0) {
    disk.alarmed_at = 0;
  } else if (!health.differing_members.empty() && disk.alarmed_at == 0) {
    disk.alarmed_at = world_.time.now();
  }
  if (machine.hangs_since != 0 && !has_alarmed(machine)) disk.alarmed_at = 0;
  if (!health.corrupt_table.empty() && disk.block == Block::kIntact &&
      !machine.have_reads_failed_long) {
    broken(5, machine.name() + " has marked an intact table");
  }
  const bool heals = !health.replacement.empty() || !health.refused_members.empty() ||
                     !health.differing_members.empty() || machine.process->replica().is_corrupt();
  if (is_harmless_ && heals) broken(5, machine.name() + " raises an alarm without a fault");
  if (has_unwitnessed_rollback_ || disk.is_rolled_back || disk.is_unopenable) return;
  host::DiskMonitor& monitor = machine.process->monitor();
  if (monitor.is_withdrawn() && !host::HealthReport::from_json(monitor.report())->is_withdrawn) {
    broken(4, machine.name() + " has stopped although its disk is intact");
  }
}

// ---- rule 6

void Record::exited(Machine& machine, bool lacked_space) {
  world_.time.narrate(machine.name() + " exits: " + machine.exit.message());
  count("a member exits");
  if (!machine.has("damaged") && !lacked_space && !machine.has("SEED")) {
    broken(6, machine.name() + " exits for a cause that would pass by itself");
  }
}

}  // namespace kvhost::simulation
