// The commands with which a service copies the closed history files. docs/protocols/backup.md
// describes their arguments and answers.
//
// Threads:   any; they block.
// Errors:    FORBIDDEN for a client, NOT_SUPPORTED without a retention, and those of
//            kvhost/engine/archive.hpp.
#pragma once

#include <boost/json.hpp>
#include <string_view>

#include "admin/admin_commands.hpp"

namespace kvhost::host {

Result<boost::json::object> run_backup_history(CommandScope scope, std::string_view text);
Result<boost::json::object> run_backup_history_check(CommandScope scope, std::string_view text);

}  // namespace kvhost::host
