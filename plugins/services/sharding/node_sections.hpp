// What the service reads from its node's info sections.
//
// Threads:   any. The functions do not block.
#pragma once

#include "group.hpp"
#include "settings.hpp"

namespace kvhost::sharding {

// See Group::own_node().
Result<ShardNode> describe_own_node(const Settings& settings, const Store& store);
// CONFIG_ERROR if the node, as it is configured, cannot be a member of a shard.
Status check_planned_node(const Settings& settings, const Store& store);
Result<NodeStatus> read_node_status(const Store& store);
// False if the node has begun to serve, so that the service is being reloaded.
bool is_starting(const Store& store);

}  // namespace kvhost::sharding
