// Enumerates restores of three shards around a move: the step at which the failure strikes, the
// shards that are restored or emptied, the step of each backup, where the new groups run, and
// whether the old machines return. Every case must keep three invariants:
//
// 1. At most one group serves a slot.
// 2. An acknowledged write that is still on some disk is served, unless the operator gave it up.
// 3. The commands that the status names bring every slot back.
#include <algorithm>
#include <array>
#include <catch2/catch.hpp>
#include <string>
#include <vector>

#include "simulated_cluster.hpp"

namespace kvhost::sharding::simulation {
namespace {

using Disks = std::array<Data, 3>;

// What a restore of the shard can notice. Backups that agree on this differ only in their keys.
std::string stage_of(const Data& data) {
  const auto& records = data.records;
  const auto own =
      *decode_shard_record<Ownership>(records.find(shard_keys::kOwnership)->second.record, "");
  const auto map =
      *decode_shard_record<ShardMap>(records.find(shard_keys::kMap)->second.record, "");
  std::string text = std::string(stage_name(own.stage)) + " in epoch " + std::to_string(own.epoch);
  if (own.group != own.first_group) return text;
  return text + ", map " + std::to_string(map.epoch) + (map.moves.empty() ? " at rest" : " moving");
}

// The disks after each step of a move.
std::vector<Disks> record_move(int from, int to, bool is_cancelled) {
  Cluster cluster;
  cluster.form();
  std::vector<Disks> steps;
  std::string last;
  const auto record = [&] {
    cluster.write_everywhere();
    Disks disks;
    std::string now;
    for (int shard = 1; shard <= 3; ++shard) {
      now += stage_of(disks.at(shard - 1) = cluster.at(Cluster::home_of(shard)).group.data);
    }
    if (std::exchange(last, now) != now) steps.push_back(disks);
  };
  record();
  for (const auto& [address, machine] : cluster.machines) machine->group.on_commit = record;
  cluster.on_message = [&](const std::string&, std::string_view op) {
    if (op != "seal" || !is_cancelled) return;
    REQUIRE(cluster.at("home1").coordinator.execute({"cancel", {}, {}, {}}));
    REQUIRE(cluster.at(Cluster::home_of(from)).coordinator.report());
  };
  REQUIRE(cluster.move("home1", Cluster::part_of(from), to));
  REQUIRE(cluster.run_until_whole());
  REQUIRE((cluster.at(Cluster::home_of(to)).served() & Cluster::part_of(from)).empty() ==
          is_cancelled);
  return steps;
}

constexpr int kSurvives = -2;
constexpr int kEmptied = -1;  // any other fate is the step of the backup
enum class Place { kSame, kElsewhere, kOldOnesReturnFirst, kOldOnesReturnLater };

struct Case {
  int failure = 0;
  std::array<int, 3> fates{};
  Place place = Place::kSame;

  bool is_lost(int shard) const { return fates.at(shard - 1) != kSurvives; }
  std::string address_of(int shard) const {
    return is_lost(shard) && place != Place::kSame ? "spare" + std::to_string(shard)
                                                   : Cluster::home_of(shard);
  }
};

class Trial {
 public:
  Trial(const std::vector<Disks>& steps, const Case& one, std::size_t number)
      : steps_(steps), case_(one), number_(number) {
    cluster_.first_to_step = number;
    cluster_.clock += std::chrono::hours(1);
  }

  // Returns the invariant that does not hold, if there is one.
  std::string run() {
    start_groups();
    if (case_.place == Place::kOldOnesReturnFirst) start_old_machines();
    for (int attempt = 0; !cluster_.run_until_whole(attempt == 0 ? 6 : 4); ++attempt) {
      if (attempt == 6) return "the slots do not come back";
      follow_status();
    }
    if (case_.place == Place::kOldOnesReturnLater) {
      start_old_machines();
      cluster_.run(6);
      if (!cluster_.is_whole()) return "the old machines disturb the cluster";
    }
    if (number_ % 16 == 0 && !can_move()) return "a later move does not finish";
    if (!cluster_.served_twice.empty()) return "two groups serve " + cluster_.served_twice;
    if (!cluster_.lost_keys().empty()) return "the key " + cluster_.lost_keys()[0] + " is lost";
    return {};
  }

  std::string story() const {
    std::string text = "failure at step " + std::to_string(case_.failure) + ", place " +
                       std::to_string(static_cast<int>(case_.place)) + "\n";
    for (int shard = 1; shard <= 3; ++shard) {
      const int fate = case_.fates.at(shard - 1);
      text += Cluster::id_of(shard) + ": " + stage_of(disk_at(case_.failure, shard)) +
              (fate == kSurvives  ? ", survives"
               : fate == kEmptied ? ", emptied"
                                  : ", restored from " + stage_of(disk_at(fate, shard))) +
              "\n";
    }
    for (const auto& [address, machine] : cluster_.machines) {
      text += address + " serves " + machine->served().to_string() + ": " +
              machine->problem.message() + "\n";
    }
    return text + commands_;
  }

 private:
  const Data& disk_at(int step, int shard) const { return steps_.at(step).at(shard - 1); }

  void start_groups() {
    for (int shard = 1; shard <= 3; ++shard) {
      const int fate = case_.fates.at(shard - 1);
      const Machine& machine = cluster_.start(
          case_.address_of(shard),
          cluster_.settings_for(shard, case_.is_lost(shard) ? case_.address_of(1) : "home1"),
          fate == kSurvives  ? disk_at(case_.failure, shard)
          : fate == kEmptied ? cluster_.empty()
                             : cluster_.restored(disk_at(fate, shard)));
      const SlotSet complete = complete_slots(machine.own());
      for (const auto& [key, value] : machine.group.data.keys) {
        if (complete.contains(key_slot(key))) cluster_.surviving.push_back(key);
      }
    }
  }

  void start_old_machines() {
    for (int shard = 1; shard <= 3; ++shard) {
      if (!case_.is_lost(shard)) continue;
      cluster_.start(Cluster::home_of(shard), cluster_.settings_for(shard),
                     disk_at(case_.failure, shard));
    }
  }

  // The status shows the first shard's advice. For a shard that does not answer, it names `shard
  // replace`, and the operator fills in the address of the new group.
  void follow_status() {
    const std::string first = case_.address_of(1);
    std::vector<Advice> advice = cluster_.at(first).coordinator.advice();
    std::string via = first;
    for (int shard = 2; shard <= 3 && first != "home1"; ++shard) {
      const Machine& witness = cluster_.at(case_.address_of(shard));
      if (case_.is_lost(shard) || witness.problem.code() != StatusCode::CONNECTION_FAILED) continue;
      via = witness.address;
      advice = {{Cluster::id_of(1), {}, first, case_.fates[0] == kEmptied}};
    }
    for (const Advice& one : advice) {
      if (one.successor.empty()) continue;
      const auto plan = cluster_.replace(via, {one.shard, one.successor, one.loses_data});
      commands_ += one.command() + ": " + plan.status().to_string() + "\n";
    }
  }

  bool can_move() {
    for (const auto& [address, machine] : cluster_.machines) {
      if (!machine->settings.is_first() || machine->served().empty()) continue;
      return cluster_.move(address, Cluster::part_of(1) | Cluster::part_of(2), 3).is_ok() &&
             cluster_.run_until_whole();
    }
    return false;
  }

  const std::vector<Disks>& steps_;
  const Case case_;
  const std::size_t number_;
  Cluster cluster_;
  std::string commands_;
};

std::vector<int> fates_of(const std::vector<Disks>& steps, int failure, int shard) {
  std::vector<int> fates = {kSurvives, kEmptied, 0};
  for (int step = 1; step <= failure; ++step) {
    if (stage_of(steps[step].at(shard)) != stage_of(steps[step - 1].at(shard)))
      fates.push_back(step);
  }
  return fates;
}

std::vector<Case> enumerate(const std::vector<Disks>& steps, Place place) {
  std::vector<Case> cases;
  for (int failure = 0; failure < std::ssize(steps); ++failure) {
    for (const int one : fates_of(steps, failure, 0)) {
      for (const int two : fates_of(steps, failure, 1)) {
        for (const int three : fates_of(steps, failure, 2)) {
          const Case next{failure, {one, two, three}, place};
          const auto survivors = std::ranges::count(next.fates, kSurvives);
          // Without a survivor, the step of the failure does not matter. The old machines are then
          // a whole cluster of their own, which no new group knows about.
          const bool is_last = failure + 1 == std::ssize(steps);
          if (survivors == 0 && (!is_last || place > Place::kElsewhere)) continue;
          if (survivors != 3) cases.push_back(next);
        }
      }
    }
  }
  return cases;
}

void check_all_restores(int from, int to, bool is_cancelled) {
  const std::vector<Disks> steps = record_move(from, to, is_cancelled);
  const Place place = GENERATE(Place::kSame, Place::kElsewhere, Place::kOldOnesReturnFirst,
                               Place::kOldOnesReturnLater);
  const std::vector<Case> cases = enumerate(steps, place);
  REQUIRE(cases.size() > 100);
  for (std::size_t number = 0; number < cases.size(); ++number) {
    Trial trial(steps, cases[number], number);
    const std::string violation = trial.run();
    INFO((violation.empty() ? "" : violation + "\n" + trial.story()));
    REQUIRE(violation.empty());
  }
  WARN(cases.size() << " cases");
}

}  // namespace

TEST_CASE("restores: around a move from the first shard") { check_all_restores(1, 2, false); }
TEST_CASE("restores: around a move to the first shard") { check_all_restores(2, 1, false); }
TEST_CASE("restores: around a move between two other shards") { check_all_restores(2, 3, false); }
TEST_CASE("restores: around a cancelled move") { check_all_restores(2, 3, true); }

}  // namespace kvhost::sharding::simulation
