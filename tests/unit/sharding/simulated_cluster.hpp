// Runs the service's real code for several one-node groups in one thread, with a clock and a
// network that the test controls. After every step it checks that no slot is served twice, and a
// client writes a new key to every group that accepts it.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "coordinator.hpp"
#include "memory_group.hpp"

namespace kvhost::sharding::simulation {

struct Machine {
  Machine(Settings given, Data data, const std::string& at, const Clock::time_point& clock);

  const Ownership& own() const;
  ShardMap map() const { return group.map()->record; }
  SlotSet served() const { return group.is_held ? SlotSet() : own().served(); }

  const std::string address;
  const Settings settings;
  MemoryGroup group;
  Worker worker{Log()};
  Coordinator coordinator;
  bool is_cut_off = false;
  Status problem;
  Status move_problem;

 private:
  mutable Stored<Ownership> own_;
};

class Cluster {
 public:
  // The slots that the tests move: a part of the shard's first ones.
  static SlotSet part_of(int shard);
  static std::string id_of(int shard) { return "shard" + std::to_string(shard); }
  static std::string home_of(int shard) { return "home" + std::to_string(shard); }
  Settings settings_for(int shard, const std::string& first_shard = home_of(1));

  // Three shards at their homes.
  void form();
  Machine& start(const std::string& address, Settings settings, Data data);
  Data empty();
  Data restored(const Data& backup);
  Data stop(const std::string& address);
  Machine& at(const std::string& address) { return *machines.at(address); }

  void round();
  void run(int rounds);
  // Whether every slot is served, and nothing is left to do.
  bool is_whole() const;
  bool run_until_whole(int most_rounds = 30);
  Status move(const std::string& first, const SlotSet& slots, int to);
  // The operator accepts the loss of the writes so far to the slots that the plan names.
  Result<ReplacementPlan> replace(const std::string& via, Replacement order);

  void write_everywhere();
  // The keys of `acknowledged` that the group which serves their slot lacks.
  std::vector<std::string> lost_keys() const;

  std::map<std::string, std::unique_ptr<Machine>> machines;  // by address
  std::vector<std::string> acknowledged;
  std::vector<std::string> surviving;  // written before the failure, and still on some disk
  std::string served_twice;
  std::size_t first_to_step = 0;
  std::function<void(const std::string& to, std::string_view op)> on_message;
  Clock::time_point clock{std::chrono::hours(500'000)};

 private:
  void check_slots();

  const Machine* stepping_ = nullptr;
};

}  // namespace kvhost::sharding::simulation
