// The map of the cluster, which the first shard keeps. Any node of that shard can change it, by a
// conditional write.
//
// Threads:   any that may block.
// Errors:    CONFLICT, INVALID_ARGUMENT or the failure to reach a shard. The map is then unchanged.
#pragma once

#include "group.hpp"
#include "settings.hpp"

namespace kvhost::sharding {

class Directory {
 public:
  Directory(const Settings& settings, const Group& group) : settings_(settings), group_(group) {}

  // Records a shard's nodes, and the progress of the move whose source it is.
  Result<MapUpdate> take_report(const Report& report) const;
  Result<ShardMap> execute(const Order& order) const;

 private:
  template <typename Change>
  Result<ShardMap> update(Change change) const;
  Result<Report> describe(const std::vector<std::string>& endpoints) const;
  Status add(ShardMap& map, const std::string& endpoint) const;
  Status remove(ShardMap& map, const std::string& id) const;
  Status plan(ShardMap& map, const Order& order) const;

  const Settings& settings_;
  const Group& group_;
};

}  // namespace kvhost::sharding
