// The nodes of this group and their addresses. Each node stores its own addresses in the group's
// state, so the leader knows them even while the node is down.
//
// Threads:   any that may block.
#pragma once

#include <string>
#include <vector>

#include "group.hpp"
#include "settings.hpp"

namespace kvhost::sharding {

struct Roster {
  std::vector<ShardNode> nodes;  // the leader comes first
  std::string unregistered;      // a member that has never run the service, if there is one
};

// CONFIG_ERROR unless the node replicates with raft and has a tcp transport. It does not block.
Result<ShardNode> describe_own_node(const Settings& settings, const Store& store);
// Writes only if the addresses have changed.
Status register_node(const Group& group, const ShardNode& node);
Result<Roster> read_roster(const Group& group);

}  // namespace kvhost::sharding
