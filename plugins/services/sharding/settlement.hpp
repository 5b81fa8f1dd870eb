// Decides which groups serve which slots after some groups have been restored, emptied or halted.
//
// 1. A group that serves keeps all its slots, because it may have acknowledged writes to them.
// 2. Every other slot goes to the party with the newest complete copy of its keys.
// 3. A party that does not serve is admitted by itself only if that gives it the slots that both
//    its own record and the map name. Otherwise the operator must confirm it.
// 4. The result counts only if every party is halted or suspended, so that no slot moves meanwhile.
//
// Threads:   pure functions.
#pragma once

#include <string>
#include <vector>

#include "registry.hpp"

namespace kvhost::sharding {

// What keeps a shard from serving, and the way out.
struct Advice {
  std::string shard;
  std::string problem;      // ends with the command
  std::string successor{};  // the address for `kvctl shard replace`, if that is the way out
  bool loses_data = false;

  std::string command() const;
};

struct Party {
  const Attendance* group = nullptr;
  SlotSet slots{};
};

struct Settlement {
  Topology topology;  // with a grant for each party
  std::vector<Party> parties{};
  std::vector<Advice> obstacles{};
  Names to_suspend{};  // incarnations that serve slots which a newer group serves too
  Names to_halt{};     // incarnations
  bool changes_an_incarnation = false;
};

// The group that speaks for a shard among those that report. Null if there is none.
const Attendance* choose_group(const Topology& topology, const std::vector<Attendance>& groups,
                               const std::string& shard);

// What a first shard that does not serve has to assume: the newest topology that any group has,
// with the operator's decisions from its own.
Topology newest_topology(const Topology& own, const std::vector<Attendance>& groups);

// Settles `shard` and the shards that it depends on. A first shard that does not serve depends on
// all. The parties point into `groups`.
Settlement settle(const Topology& topology, const std::vector<Attendance>& groups,
                  const std::string& shard);

}  // namespace kvhost::sharding
