// The commands with which a session copies a backup out of the node. docs/protocols/backup.md
// describes their arguments and answers.
//
// Threads:   any; they block.
// Errors:    CONFLICT if the session has no open source. Otherwise those of
//            kvhost/engine/backup.hpp.
#pragma once

#include <boost/json.hpp>
#include <string_view>

#include "admin/admin_commands.hpp"

namespace kvhost::host {

inline constexpr std::string_view kBackupReadCommand = "backup-read";

Result<boost::json::object> run_backup_open(CommandScope scope, std::string_view text);
Result<boost::json::object> run_backup_read(CommandScope scope, std::string_view text);
Result<boost::json::object> run_backup_close(CommandScope scope, std::string_view text);

}  // namespace kvhost::host
