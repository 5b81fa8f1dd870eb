// The nodes of this group and their addresses. Each node stores its own addresses in the group's
// state, so the leader knows them even while the node is down.
//
// Threads:   any that may block.
#pragma once

#include <string>
#include <vector>

#include "group.hpp"

namespace kvhost::sharding {

struct Roster {
  NodeStatus status;
  std::vector<ShardNode> nodes;  // the leader comes first
  std::string unregistered;      // a member that has never run the service, if there is one
  bool is_upgraded = true;       // every member has run a release that knows incarnations
};

// Writes only if the addresses have changed, or the disk has filled up or emptied.
Status register_node(const Group& group);
Result<Roster> read_roster(const Group& group);
// NO_SPACE if a member of the group has less free space than a move must leave.
Status check_headroom(const Group& group);

}  // namespace kvhost::sharding
