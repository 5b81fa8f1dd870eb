// Decides whether a copy of this node's data counts as a backup of its cluster.
//
// Threads:   any; it blocks until a read barrier has passed or failed.
// Errors:    the error explains why the data may be outdated.
#pragma once

#include <chrono>

#include "admin/admin_commands.hpp"

namespace kvhost::host {

// OK if the node is a member and has passed a read barrier.
Status pass_read_barrier(CommandScope scope, std::chrono::nanoseconds patience);
// OK if the node is a member, has passed a read barrier, and serves its shard if it has one.
Status check_is_current(CommandScope scope, std::chrono::nanoseconds patience);
// Waits as long as a request does.
Status check_is_current(CommandScope scope);

}  // namespace kvhost::host
