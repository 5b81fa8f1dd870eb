// The last replacement of a member, which the cluster stores so that a repeated
// `kvctl cluster replace` can show that its work is done.
//
// kvctl records the two ids just before it adds the new member. The leader adds the time once the
// new member votes and the old one has left, whether or not kvctl still runs.
//
// Threads:   one that may block.
// Errors:    NOT_SUPPORTED without a cluster of feature level 6; those of a read barrier and a
// write. Format:    docs/formats/strategy-change.md
#pragma once

#include <boost/json/object.hpp>
#include <string_view>

#include "admin/admin_commands.hpp"
#include "request/store_core.hpp"

namespace kvhost::host {

// The command "replacement". It records the arguments "old_id" and "new_id" if they are given, and
// returns a support::LastReplacement.
Result<boost::json::object> run_replacement_command(CommandScope scope, std::string_view text);

// Call it regularly on the leader. It does not wait for its write.
void watch_replacement(StoreCore& core);

}  // namespace kvhost::host
