// The command "versions-continue": an empty key space 0 continues above a revision of another
// store, and the revisions before it count as compacted. That store's clients then list their keys
// again.
//
// Threads:   one that may block.
// Errors:    CONFLICT if the space has keys, and those of a write. The command can be repeated.
#pragma once

#include <boost/json/object.hpp>
#include <string_view>

#include "admin/admin_commands.hpp"

namespace kvhost::host {

Result<boost::json::object> run_continue_command(CommandScope scope, std::string_view text);

}  // namespace kvhost::host
