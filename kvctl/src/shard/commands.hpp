// The commands of this family that shard_commands.cpp does not define itself.
#pragma once

#include "command_table.hpp"

namespace kvhost::kvctl {

Status run_shard_replace(Invocation& call);
Status run_shard_status(Invocation& call);

}  // namespace kvhost::kvctl
