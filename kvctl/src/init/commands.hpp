// The commands of this family that init_commands.cpp does not define itself.
#pragma once

#include "command_table.hpp"

namespace kvhost::kvctl {

Status run_cert_renew(Invocation& call);

}  // namespace kvhost::kvctl
