// The commands with which a service writes incremental backups to a directory, and those that
// decide whether a backup counts. docs/protocols/backup.md describes their arguments and answers.
//
// Threads:   any; they block. Backups to a directory run one at a time.
// Errors:    FORBIDDEN for a client that names a directory, because clients must not choose paths
//            on the node's machine. Otherwise those of admin/current_data.hpp and
//            kvhost/engine/backup.hpp.
#pragma once

#include <boost/json.hpp>
#include <string_view>

#include "admin/admin_commands.hpp"
#include "kvhost/engine/identity.hpp"

namespace kvhost::host {

Result<boost::json::object> run_backup_command(CommandScope scope, std::string_view text);
Result<boost::json::object> run_backup_list(CommandScope scope, std::string_view text);
Result<boost::json::object> run_backup_check(CommandScope scope, std::string_view text);
Result<boost::json::object> run_backup_done(CommandScope scope, std::string_view text);

Status check_is_backup_service(CommandScope scope, const std::string& command);
// The members `database` and `incarnation`, which are empty if there is no identity.
boost::json::object backup_identity_json(const engine::DatabaseIdentity& identity);
// The ids of the keys in a checkpoint or a backup. Empty if none of its files is encrypted.
Result<boost::json::array> backup_keys_json(const std::string& directory);

}  // namespace kvhost::host
