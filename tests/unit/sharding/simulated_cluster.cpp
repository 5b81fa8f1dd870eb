#include "simulated_cluster.hpp"

#include <algorithm>
#include <catch2/catch.hpp>
#include <utility>

#include "kvhost/testing/fake_host.hpp"

namespace kvhost::sharding::simulation {
namespace {

constexpr std::chrono::milliseconds kRoundTime{700};
constexpr uint16_t kShare = 5462;

Context shared_context() {
  static const testing::FakeHost kHost;
  return Context(kHost.table());
}

uint64_t next_serial() {
  static uint64_t serial = 0;
  return ++serial;
}

// For each shard, one tag in the part that the tests move and one outside it.
const std::vector<std::string>& tags() {
  static const std::vector<std::string> kTags = [] {
    std::map<int, std::string> found;
    for (int i = 0; found.size() < 6; ++i) {
      const std::string tag = "{" + std::to_string(i) + "}";
      const int shard = key_slot(tag) / kShare + 1;
      found.emplace(2 * shard + (Cluster::part_of(shard).contains(key_slot(tag)) ? 1 : 0), tag);
    }
    std::vector<std::string> all;
    all.reserve(found.size());
    for (const auto& [kind, tag] : found) all.push_back(tag);
    return all;
  }();
  return kTags;
}

}  // namespace

Machine::Machine(Settings given, Data data, const std::string& at, const Clock::time_point& clock)
    : address(at),
      settings(std::move(given)),
      group(std::move(data), at, clock),
      coordinator(shared_context(), settings, group, worker, true) {
  coordinator.set_leader(true);
}

const Ownership& Machine::own() const {
  const auto stored = group.data.records.find(shard_keys::kOwnership);
  if (stored != group.data.records.end() && stored->second.version != own_.version) {
    own_ = *group.ownership();
  }
  return own_.record;
}

SlotSet Cluster::part_of(int shard) {
  const auto first = static_cast<uint16_t>((shard - 1) * kShare);
  return SlotSet().add({first, static_cast<uint16_t>(first + 999)});
}

Settings Cluster::settings_for(int shard, const std::string& first_shard) {
  Settings settings;
  settings.cluster = "simulated";
  settings.shard = id_of(shard);
  if (shard == 1) settings.initial_shards = {id_of(2), id_of(3)};
  if (shard != 1) settings.first_shard = {first_shard};
  settings.wire = [this](const std::string& to, std::string_view op,
                         std::string_view body) -> Result<std::string> {
    if (on_message) on_message(to, op);
    const auto found = machines.find(to);
    if (found == machines.end() || found->second->is_cut_off ||
        (stepping_ != nullptr && stepping_->is_cut_off)) {
      return Status(StatusCode::CONNECTION_FAILED, to + " does not answer");
    }
    return found->second->coordinator.answer(op, body);
  };
  return settings;
}

void Cluster::form() {
  for (int shard = 1; shard <= 3; ++shard) start(home_of(shard), settings_for(shard), empty());
  REQUIRE(run_until_whole());
}

Machine& Cluster::start(const std::string& address, Settings settings, Data data) {
  machines[address] =
      std::make_unique<Machine>(std::move(settings), std::move(data), address, clock);
  return at(address);
}

Data Cluster::empty() {
  Data data;
  data.status.incarnation = "empty-" + std::to_string(next_serial());
  return data;
}

Data Cluster::restored(const Data& backup) {
  return backup.restored_as("restored-" + std::to_string(next_serial()));
}

Data Cluster::stop(const std::string& address) {
  return std::move(machines.extract(address).mapped()->group.data);
}

void Cluster::check_slots() {
  SlotSet taken;
  for (const auto& [address, machine] : machines) {
    const SlotSet served = machine->served();
    if (!(taken & served).empty()) served_twice = (taken & served).to_string() + " at " + address;
    taken = taken | served;
  }
}

void Cluster::write_everywhere() {
  check_slots();
  for (const auto& [address, machine] : machines) {
    const Ownership& own = machine->own();
    for (const std::string& tag : tags()) {
      const uint16_t slot = key_slot(tag);
      if (machine->group.is_held || !own.serves(slot)) continue;
      if (own.stage == MoveStage::kFrozen && own.moving.contains(slot)) continue;
      acknowledged.push_back(tag + std::to_string(next_serial()));
      machine->group.data.write({true, false, acknowledged.back(), "v"});
    }
  }
}

void Cluster::round() {
  clock += kRoundTime;
  std::vector<Machine*> order;
  order.reserve(machines.size());
  for (const auto& [address, machine] : machines) order.push_back(machine.get());
  std::rotate(order.begin(),
              order.begin() + static_cast<std::ptrdiff_t>(first_to_step % order.size()),
              order.end());
  for (Machine* const machine : order) {
    stepping_ = machine;
    static_cast<void>(machine->coordinator.look_out());
    check_slots();
    machine->problem = machine->coordinator.report();
    check_slots();
    machine->move_problem = machine->coordinator.move();
    check_slots();
  }
  stepping_ = nullptr;
  write_everywhere();
}

void Cluster::run(int rounds) {
  for (int i = 0; i < rounds; ++i) round();
}

bool Cluster::is_whole() const {
  SlotSet served;
  for (const auto& [address, machine] : machines) served = served | machine->served();
  return served.count() == kSlotCount && std::ranges::all_of(machines, [](const auto& entry) {
           const Machine& machine = *entry.second;
           if (machine.served().empty()) return true;
           const ShardMap map = machine.map();
           const Shard* const own = map.find(machine.own().shard);
           const auto is_found = [](const Shard& shard) { return !shard.nodes.empty(); };
           return machine.problem.is_ok() && machine.own().stage == MoveStage::kIdle &&
                  map.moves.empty() && own != nullptr && own->slots == machine.served() &&
                  std::ranges::all_of(map.shards, is_found);
         });
}

bool Cluster::run_until_whole(int most_rounds) {
  for (int i = 0; i < most_rounds; ++i) {
    round();
    if (is_whole()) return true;
  }
  return false;
}

Status Cluster::move(const std::string& first, const SlotSet& slots, int to) {
  return at(first).coordinator.execute({"move", id_of(to), slots, {}, uint64_t{1} << 40}).status();
}

Result<ReplacementPlan> Cluster::replace(const std::string& via, Replacement order) {
  KVHOST_TRY_ASSIGN(ReplacementPlan plan, at(via).coordinator.replace(std::move(order)));
  const auto lies_in = [](const SlotSet& slots) {
    return [slots](const std::string& key) { return slots.contains(key_slot(key)); };
  };
  std::erase_if(acknowledged, lies_in(plan.stale | plan.empty));
  std::erase_if(surviving, lies_in(plan.empty));
  return plan;
}

std::vector<std::string> Cluster::lost_keys() const {
  std::vector<std::string> lost;
  for (const std::vector<std::string>* const keys : {&acknowledged, &surviving}) {
    std::ranges::copy_if(*keys, std::back_inserter(lost), [&](const std::string& key) {
      return std::ranges::none_of(machines, [&](const auto& entry) {
        const Machine& machine = *entry.second;
        return !machine.group.is_held && machine.own().serves(key_slot(key)) &&
               machine.group.data.keys.contains(key);
      });
    });
  }
  return lost;
}

}  // namespace kvhost::sharding::simulation
