// The command "track": starts or ends the tracking of a key space on all members.
//
// Threads:   the background lane.
// Errors:    NOT_SUPPORTED on a sharded node, and until all members have feature level 5.
#pragma once

#include <boost/json/object.hpp>
#include <string_view>

#include "admin/admin_commands.hpp"

namespace kvhost::host {

// The arguments are "space", and "action" with the value "on" (the default) or "off".
Result<boost::json::object> run_track_command(CommandScope scope, std::string_view text);

}  // namespace kvhost::host
