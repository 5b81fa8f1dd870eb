// Decides which feature levels the node supports and wants, and puts a new level into force.
//
// Threads:   one at a time.
// Errors:    a level that cannot be stored does not come into force.
#pragma once

#include <string>

#include "logging/log.hpp"
#include "replica/members.hpp"

namespace kvhost::host {

// In a build that checks its invariants, the environment variable KVHOST_TEST_FEATURE adds a level
// that no release has. With the value "on", the node also wants it.
NodeLevels configured_levels();

// Raises the level of a node with a replication strategy if it may rise.
void raise_cluster_level(Members& members, bool is_leader, const std::string& data_dir,
                         ComponentLog& log);
// A standalone node stores no level, and has the one that it wants from its start.
void raise_standalone_level(Members& members, ComponentLog& log);

}  // namespace kvhost::host
