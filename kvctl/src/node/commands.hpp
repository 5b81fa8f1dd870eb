// The commands of this family that node_commands.cpp does not define itself, and what other
// families use.
#pragma once

#include "command_table.hpp"

namespace kvhost::kvctl {

// Runs an administrator's command on the node, and prints its answer.
Status order_node(Invocation& call, std::string_view name, const boost::json::object& arguments);

Status run_config_check(Invocation& call);
Status run_doctor(Invocation& call);
Status run_scrub(Invocation& call);
Status run_top(Invocation& call);

}  // namespace kvhost::kvctl
