// The commands of this family that transfer_commands.cpp does not define itself.
#pragma once

#include "command_table.hpp"

namespace kvhost::kvctl {

Status run_export(Invocation& call);

}  // namespace kvhost::kvctl
