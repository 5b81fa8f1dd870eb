// The commands of this family that plugin_commands.cpp does not define itself.
#pragma once

#include "command_table.hpp"

namespace kvhost::kvctl {

Status run_plugin_inspect(Invocation& call);
Status run_plugin_schema(Invocation& call);
Status run_plugin_validate(Invocation& call);
Status run_service(Invocation& call);

}  // namespace kvhost::kvctl
