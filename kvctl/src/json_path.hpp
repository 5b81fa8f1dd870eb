// Asks a node for a section of its description.
//
// Threads:   any.
#pragma once

#include <boost/json.hpp>
#include <chrono>
#include <string_view>

#include "diagnosis/json_path.hpp"
#include "diagnosis/node_parts.hpp"
#include "diagnosis/node_stats.hpp"
#include "kvhost/client/client.hpp"

namespace kvhost::kvctl {

// NOLINTBEGIN(misc-unused-using-decls): the files that include this one use them.
using support::array_at;
using support::from_json;
using support::NodePlugins;
using support::NodeReadiness;
using support::NodeShards;
using support::NodeStats;
using support::NodeStatus;
using support::number_at;
using support::prose_of;
using support::text_at;
// NOLINTEND(misc-unused-using-decls)

Result<boost::json::value> ask_section(client::Client& node, std::string_view name,
                                       std::chrono::milliseconds timeout);

}  // namespace kvhost::kvctl
