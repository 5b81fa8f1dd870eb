// What the row of `cluster restore` shares with `backup restore`.
#pragma once

#include "command_table.hpp"

namespace kvhost::kvctl {

std::vector<OptionSpec> restore_options();
Status run_cluster_restore(Invocation& call);

}  // namespace kvhost::kvctl
