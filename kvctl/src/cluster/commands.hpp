// The commands of this family that cluster_commands.cpp does not define itself.
#pragma once

#include "command_table.hpp"

namespace kvhost::kvctl {

Status run_cluster_change_strategy(Invocation& call);
Status run_cluster_check(Invocation& call);
Status run_cluster_form(Invocation& call);
Status run_cluster_recover(Invocation& call);
Status run_cluster_replace(Invocation& call);

}  // namespace kvhost::kvctl
