// The commands of this family that history_commands.cpp does not define itself.
#pragma once

#include "command_table.hpp"

namespace kvhost::kvctl {

Status run_delete_range(Invocation& call);
Status run_undo(Invocation& call);
Status run_watch(Invocation& call);

}  // namespace kvhost::kvctl
