// The map of the cluster, which the first shard keeps. Any node of that shard can change it, by a
// conditional write.
//
// Threads:   any that may block.
// Errors:    CONFLICT, INVALID_ARGUMENT or the failure to reach a shard. The map is then unchanged.
#pragma once

#include <functional>

#include "group.hpp"
#include "registry.hpp"
#include "settings.hpp"

namespace kvhost::sharding {

// CONFLICT unless the group has joined this cluster, or is free to join it.
Status check_same_cluster(const ShardMap& map, const Report& report);

class Directory {
 public:
  Directory(const Settings& settings, const Group& group) : settings_(settings), group_(group) {}

  // Records a shard's nodes, and the progress of the move whose source it is.
  Result<MapUpdate> take_report(const Report& report) const;
  // The same for the shard's current incarnation, which gets a seat if it has none.
  Result<Topology> take_attendance(const Attendance& group) const;
  Result<ShardMap> execute(const Order& order) const;
  // `change` may run several times.
  Result<Topology> update(const std::function<Status(Topology&)>& change) const;

 private:
  Result<Report> describe(const std::vector<std::string>& endpoints) const;
  Status add(Topology& topology, const std::string& endpoint) const;
  Status remove(Topology& topology, const std::string& id, bool is_suspended) const;
  Status check_space(const ShardMap& map) const;
  Status plan(ShardMap& map, const Order& order) const;

  const Settings& settings_;
  const Group& group_;
};

}  // namespace kvhost::sharding
