// The commands on the users that a cluster stores. They are one record, which the node interprets.
//
// Threads:   the background lane.
// Errors:    NOT_SUPPORTED without [security] stored_users, and until all members have feature
//            level 5.
#pragma once

#include <boost/json/object.hpp>
#include <cstdint>
#include <string_view>

#include "admin/admin_commands.hpp"

namespace kvhost::host {

// Only services may run it. The shards of a cluster copy the record with it.
inline constexpr std::string_view kUsersCopyCommand = "users-copy";

// Lists or changes the users and roles. A change needs the role root, because it can grant
// anything.
Result<boost::json::object> run_users_command(CommandScope scope, std::string_view arguments);
// With "record", it stores that, unless the old record does not have the given "version". Otherwise
// it returns the record's "fingerprint" and "version", the revision that is "in_force" on this
// node, and the current record itself if "unless" is another fingerprint.
Result<boost::json::object> run_users_copy(CommandScope scope, std::string_view arguments);

}  // namespace kvhost::host
