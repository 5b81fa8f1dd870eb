// The command "backup", with which a service writes an incremental backup. Its arguments are
// `directory`, an absolute path, and `name`.
//
// Threads:   any; it blocks. Backups run one at a time.
// Errors:    FORBIDDEN for a client, who must not choose paths on the node's machine. Otherwise
//            those of kvhost/engine/backup.hpp.
#pragma once

#include <boost/json.hpp>
#include <string_view>

#include "admin/admin_commands.hpp"

namespace kvhost::host {

Result<boost::json::object> run_backup_command(CommandScope scope, std::string_view text);

}  // namespace kvhost::host
