#include "unit/healing_simulation/administrator.hpp"

#include <algorithm>
#include <boost/json.hpp>
#include <memory>
#include <optional>

#include "diagnosis/cluster_findings.hpp"
#include "diagnosis/newest_data.hpp"
#include "kvhost/datadir/strategy_record.hpp"
#include "unit/healing_simulation/process.hpp"

namespace kvhost::simulation {
namespace {

bool says(const std::string& text, std::string_view words) {
  return text.find(words) != std::string::npos;
}

// Otherwise the new node needs another id, and joins first.
bool can_spare_one(const lf::Members& members) {
  return members.count() % 2 == 1 && members.write_quorum() < members.count();
}

// What `cluster recover` keeps: the tables, and the whole log.
Writes writes_on(const Disk& disk) {
  Writes writes = disk.tables.writes;
  for (const auto& [index, entry] : disk.log.entries) {
    if (entry.kind() != lf::EntryKind::kBatch || entry.body() == host::comparison_entry()) continue;
    writes.set(std::stoul(std::string(entry.body())));
  }
  return writes;
}

}  // namespace

// ---- procedures

lf::Members Administrator::addresses() const {
  lf::Members all;
  all.chosen_write_quorum = write_quorum_;
  for (const auto& [id, machine] : world_.record.members) all.insert({id, machine->address});
  return all;
}

void Administrator::form_cluster(std::size_t size, uint32_t write_quorum) {
  write_quorum_ = write_quorum;
  for (char id = 'a'; world_.machines.size() < size; ++id) {
    world_.record.members[{id}] = &world_.add_machine({id});
  }
  world_.machines.front().may_bootstrap = true;
  for (Machine& machine : world_.machines) machine.peers = addresses();
  for (Machine& machine : world_.machines) world_.start(machine);
  world_.time.run_for(6 * kSecond);
  world_.machines.front().may_bootstrap = false;
}

void Administrator::promote() {
  if (world_.leader() != nullptr) return;
  std::vector<Machine*> able;
  for (const auto& [id, machine] : world_.record.members) {
    if (machine->process == nullptr || machine->is_paused) continue;
    if (machine->process->monitor().obstacle() || machine->process->replica().is_fresh()) continue;
    able.push_back(machine);
  }
  if (able.empty()) return;
  Machine& chosen = *able[world_.time.below(able.size())];
  world_.time.narrate("the operator promotes " + chosen.id);
  world_.record.disturb();
  chosen.process->strategy().run_command("promote", R"({"node":""})", [](const Status&) {});
}

Machine& Administrator::move(Machine& old, bool updates_peers) {
  world_.end(old, Ending::kStop);
  Machine& moved = world_.add_machine(old.id);
  moved.restore(old.snapshot());
  world_.record.members[old.id] = &moved;
  moved.peers = addresses();
  world_.start(moved);
  for (const auto& [id, machine] : world_.record.members) {
    if (!updates_peers || machine == &moved) continue;
    machine->peers = addresses();
    if (machine->process == nullptr) continue;
    world_.end(*machine, Ending::kStop);
    world_.start(*machine);
  }
  return moved;
}

Status Administrator::command(const std::string& name, const std::string& id,
                              const std::string& address) {
  Machine* const leader = world_.leader();
  if (leader == nullptr || leader->is_paused) return {StatusCode::NO_QUORUM, "no leader"};
  const auto outcome = std::make_shared<std::optional<Status>>();
  host::DiskMonitor& monitor = leader->process->monitor();
  if (name == "remove") monitor.note_removal(id);
  leader->process->strategy().run_command(
      name, boost::json::serialize(boost::json::object{{"node", id}, {"address", address}}),
      [outcome, &monitor, name, id](const Status& status) {
        if (name == "remove") monitor.note_removal(id);
        *outcome = status;
      });
  for (int second = 0; second < 35 && !*outcome; ++second) {
    world_.record.disturb();
    world_.time.run_for(kSecond);
  }
  Status status = outcome->value_or(Status(StatusCode::OUTCOME_UNKNOWN, "no answer"));
  world_.time.narrate("cluster " + name + " " + id + ": " + status.to_string());
  return status;
}

bool Administrator::is_listed(const std::string& id) const {
  const Machine* const leader = world_.leader();
  return leader != nullptr && leader->process->replica().members().contains(lf::node_key(id));
}

bool Administrator::is_known(const std::string& id) const {
  const std::vector<lf::Member> others = world_.leader()->process->replica().others();
  return is_listed(id) || std::ranges::count(others, id, &lf::Member::id) != 0;
}

void Administrator::join(Machine& machine) {
  world_.record.members[machine.id] = &machine;
  for (const auto& [id, member] : world_.record.members) member->peers = addresses();
  world_.start(machine);
  if (!command("add", machine.id, machine.address)) unfinished_ = machine.id;
}

void Administrator::add(const std::string& id) { join(world_.add_machine(id)); }

void Administrator::remove(const std::string& id) {
  const auto member = world_.record.members.extract(id);
  const Status removed = command("remove", id);
  if (removed.code() == StatusCode::OUTCOME_UNKNOWN) {
    unfinished_ = id;
  } else if (!removed) {
    world_.record.members[id] = member.mapped();
  }
}

void Administrator::replace(const std::string& id) {
  Machine& machine = *world_.record.members.at(id);
  world_.time.narrate("the operator replaces " + id);
  const Machine* const leader = world_.leader();
  if (leader != nullptr && is_listed(id) && !can_spare_one(leader->process->replica().members())) {
    if (!spare_.empty() && !is_listed(spare_)) replace(spare_);
    if (spare_.empty()) add(spare_ = "n" + std::to_string(world_.machines.size()));
    if (!is_listed(spare_)) return;
    remove(id);
    if (world_.record.members.contains(id)) return;
    spare_.clear();
    machine.is_retired = true;
    return world_.end(machine, Ending::kStop);
  }
  world_.end(machine, Ending::kStop);
  world_.record.disturb();
  world_.time.run_for(kSecond);
  if (world_.leader() == nullptr || (is_known(id) && !command("remove", id))) {
    unfinished_ = id;
    return world_.start(machine);
  }
  world_.end(machine, Ending::kStop);
  machine.wipe();
  machine.set_free_space(uint64_t{1} << 40);
  join(machine);
}

bool Administrator::repeat_change() {
  if (unfinished_.empty() || world_.leader() == nullptr) return false;
  const std::string id = std::exchange(unfinished_, {});
  const bool is_wanted = world_.record.members.contains(id);
  if (is_wanted == is_listed(id)) return false;
  if (is_wanted) replace(id);
  if (!is_wanted && !command("remove", id)) unfinished_ = id;
  return true;
}

void Administrator::recover(Machine& survivor, bool is_advised) {
  world_.time.narrate("the operator recovers the cluster from " + survivor.id);
  for (Machine& machine : world_.machines) world_.end(machine, Ending::kStop);
  const Writes& acknowledged = world_.record.acknowledged();
  const Writes kept = writes_on(survivor.disk);
  for (const auto& [id, other] : world_.record.members) {
    if (!is_advised) break;
    if (other->disk.is_unopenable || other->disk.is_rolled_back ||
        (acknowledged & ~writes_on(other->disk)).any())
      continue;
    if ((acknowledged & ~kept).none()) break;
    world_.record.lost("the advice has lost writes that " + id + " still had");
  }
  world_.record.recovered(kept);
  Snapshot seed;
  seed.files = {{"/d/CURRENT", ""}, {"/d/LEVEL", "kvhost-level 1\n7\n"}};
  seed.disk.tables = {kept, survivor.disk.tables.flaw, 0, {}};
  seed.disk.is_seed = true;
  for (const auto& [id, machine] : world_.record.members) {
    machine->restore(machine == &survivor ? seed : Snapshot());
    machine->peers = addresses();
  }
  for (const auto& [id, machine] : world_.record.members) world_.start(*machine);
}

// ---- doctor

std::vector<Administrator::Advice> Administrator::doctor() const {
  std::vector<Advice> all;
  std::vector<support::NodeStatus> answers;
  for (const auto& [id, machine] : world_.record.members) {
    if (machine->process == nullptr) continue;
    for (auto& finding : examine_membership(answers.emplace_back(machine->process->status()))) {
      if (!finding.remedy.empty() && !finding.is_warning) all.push_back({machine, finding});
    }
  }
  if (auto newest = newest_data(answers)) all.insert(all.begin(), {nullptr, std::move(*newest)});
  // The operator begins with the advice that risks nothing.
  std::stable_partition(all.begin(), all.end(), [](const Advice& one) {
    return says(one.finding.remedy, "free some space");
  });
  return all;
}

bool Administrator::is_healthy() const {
  const Machine* const leader = world_.leader();
  if (leader == nullptr || !world_.record.do_writes_succeed()) return false;
  const lf::Replica& replica = leader->process->replica();
  if (replica.members().ids() != addresses().ids()) return false;
  return std::ranges::all_of(world_.record.members, [&](const auto& member) {
    const Machine& machine = *member.second;
    return machine.process != nullptr && machine.disk.block == Block::kIntact &&
           machine.disk.tables.flaw == leader->disk.tables.flaw &&
           machine.process->replica().applied_index() + 4 > replica.commit_index();
  });
}

bool Administrator::wait_until_healthy(Nanos limit) {
  for (Nanos waited = 0; waited < limit && !world_.time.has_ended(); waited += kSecond) {
    if (is_healthy() && doctor().empty()) return true;
    // Without a leader, nothing heals by itself.
    if (waited >= 8 * kSecond && waited % (8 * kSecond) == 0 && world_.leader() == nullptr) break;
    world_.time.run_for(kSecond);
  }
  return world_.time.has_ended();
}

bool Administrator::restart_exited() {
  bool has_acted = false;
  for (const auto& [id, machine] : world_.record.members) {
    if (machine->process != nullptr) continue;
    if (says(machine->exit.message(), "delete that directory")) {
      static_cast<void>(host::remove_paths(*machine->files, {"/d/damaged"}));
    }
    machine->set_free_space(uint64_t{1} << 40);
    world_.time.narrate("the operator removes the cause, and starts " + id);
    world_.record.disturb();
    world_.start(*machine);
    has_acted = true;
  }
  return has_acted;
}

// The operator decides by `kvctl cluster check`, and keeps the leader's data unless it is wrong.
bool Administrator::replace_differing() {
  const uint64_t flaw = world_.leader()->disk.tables.flaw;
  const auto& members = world_.record.members;
  // The quorum may need every member that still serves.
  auto found = std::ranges::find_if(
      members, [](const auto& member) { return member.second->process->monitor().is_withdrawn(); });
  if (found == members.end()) {
    found = std::ranges::find_if(
        members, [&](const auto& member) { return member.second->disk.tables.flaw != flaw; });
  }
  if (found == members.end()) return false;
  replace(std::string(found->first));
  return true;
}

bool Administrator::follow(const Advice& advice, bool has_promoted) {
  const support::Finding& finding = advice.finding;
  const bool has_leader = world_.leader() != nullptr;
  if (says(finding.remedy, "kvctl cluster promote") && !has_leader && !has_promoted) {
    promote();
  } else if (finding.check == "newest data") {
    recover(*world_.record.members.at(finding.found.substr(0, finding.found.find(' '))), true);
  } else if (says(finding.remedy, "free some space")) {
    advice.machine->set_free_space(uint64_t{1} << 40);
  } else if (finding.check == "comparison" && has_leader) {
    return replace_differing();
  } else if (has_leader && (says(finding.remedy, "run `kvctl cluster add`") ||
                            (says(finding.remedy, "kvctl cluster replace") &&
                             advice.machine->process->monitor().obstacle()))) {
    replace(advice.machine->id);
  } else {
    return false;
  }
  world_.record.count("the operator follows \"" + finding.check + "\"");
  world_.time.narrate("the operator has followed \"" + finding.check + "\": " + finding.found);
  return true;
}

bool Administrator::repair(const Advice& advice) {
  const std::string& remedy = advice.finding.remedy;
  const bool is_advised =
      says(remedy, "kvctl repair --in-place") || says(remedy, "kvctl help repair");
  if (!is_advised || advice.machine == nullptr) return false;
  const auto disk = advice.machine->process->status().disk;
  if (disk && disk->rebuild && disk->rebuild->lacks_space) {
    world_.time.end("rule 6: doctor advises a repair of " + advice.machine->id +
                    ", which only lacks space");
    return true;
  }
  world_.record.count("the operator repairs a member");
  recover(*advice.machine, /*is_advised=*/false);
  return true;
}

void Administrator::finish() {
  constexpr int kMostRounds = 40;
  int promotions = 0;
  for (int round = 0; round < kMostRounds; ++round) {
    if (wait_until_healthy(round == 0 ? 90 * kSecond : 45 * kSecond)) {
      return world_.record.count(round == 0 ? "healed by itself" : "healed with advice");
    }
    if (restart_exited() || (round % 2 == 0 && repeat_change())) continue;
    const std::vector<Advice> advice = doctor();
    promotions = world_.leader() == nullptr ? promotions + 1 : 0;
    // A repair gives up data, so the operator tries all else first.
    const bool is_last_resort = round % (kMostRounds / 2) >= kMostRounds / 2 - 6;
    const auto works = [&](const Advice& one) { return follow(one, promotions > 3); };
    if (is_last_resort &&
        std::ranges::any_of(advice, [&](const Advice& one) { return repair(one); })) {
      round += kMostRounds / 2 - 1 - round % (kMostRounds / 2);
      continue;
    }
    std::ranges::find_if(advice, works);
  }
  std::string findings;
  for (const Advice& one : doctor()) {
    findings += "\n    " + (one.machine ? one.machine->id : "") + " " + one.finding.check + ": " +
                one.finding.found + " -> " + one.finding.remedy;
  }
  if (world_.record.has_unwitnessed_rollback()) return world_.record.lost("");
  world_.time.end("rule 6: the cluster is not healthy, and doctor " +
                  (findings.empty() ? "passes" : "has no advice that works" + findings));
}

}  // namespace kvhost::simulation
