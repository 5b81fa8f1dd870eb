// The commands of this family that offline_commands.cpp does not define itself, and what other
// families use.
#pragma once

#include "command_table.hpp"

namespace kvhost::kvctl {

inline constexpr OptionSpec kConfigForPlugin = {
    "config", "FILE",
    "the node's configuration file, if the data is encrypted or the replication plugin is not in "
    "the default directories"};

Status run_inspect_wal(Invocation& call);
Status run_inspect_sst(Invocation& call);
Status run_inspect_manifest(Invocation& call);
Status run_repair(Invocation& call);
Status run_verify(Invocation& call);

}  // namespace kvhost::kvctl
