// Keeps this group a member of its cluster. The leader creates the ownership record, reports to the
// first shard, and stores the map that it gets back.
//
// Threads:   step() on one thread, and describe() on any that may block.
// Errors:    a step's failure says what the group is waiting for.
#pragma once

#include "directory.hpp"
#include "kvhost/context.hpp"
#include "link.hpp"
#include "roster.hpp"

namespace kvhost::sharding {

class Membership {
 public:
  Membership(const Context& context, const Settings& settings, const Group& group,
             const Directory& directory)
      : settings_(settings),
        group_(group),
        directory_(directory),
        log_(context.log()),
        link_(settings) {}

  // Fails if the node cannot be part of a shard, or its data belongs to another one.
  Status check_configuration() const;
  Status step(bool is_leader);
  Result<Report> describe() const;

 private:
  Status check_as_follower() const;
  Status create_record(const Roster& roster);
  Status store_map(const Stored<ShardMap>& before, ShardMap map, const Report& report);
  // Takes the group's first slots, and suspends a group whose slots contradict the map.
  Status follow_map(const Stored<Ownership>& own, const ShardMap& map);

  const Settings& settings_;
  const Group& group_;
  const Directory& directory_;
  const Log log_;
  Link link_;
};

}  // namespace kvhost::sharding
