// Who works on a node's data as root leaves it to the node's user.
//
// Threads:   any, for different paths.
// Errors:    IO_ERROR.
#pragma once

#include <string>

#include "kvhost/status.hpp"

namespace kvhost::kvctl {

// The folder `path`, with all that it holds, gets the owner and the group of `like`. Does nothing
// unless this process is root's: others make what is theirs.
Status give_to_owner_of(const std::string& like, const std::string& path);

}  // namespace kvhost::kvctl
