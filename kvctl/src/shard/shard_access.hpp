// How the shard commands reach the groups of a sharded cluster.
//
// Threads:   one for each client.
#pragma once

#include "diagnosis/node_parts.hpp"
#include "invocation.hpp"

namespace kvhost::kvctl {

// Connects to the shard's leader, or else to another of its nodes. The client does not route.
Result<client::Client> connect_to_shard(const Invocation& call, const Shard& shard);

// The first shard's map, or the copy of the endpoint if the first shard does not answer.
Result<ShardMap> current_map(Invocation& call);

// Runs a command of the service sharding on the endpoint.
Result<boost::json::value> order_shards(Invocation& call, const std::string& command,
                                        const boost::json::object& arguments);

// What the first shard's leader knows about shards that do not serve. Empty if it does not answer.
std::vector<support::ShardAdvice> advice_of(const Invocation& call, const Shard& first);

// What `shard status` shows below its table: one line for each shard that has a problem.
Result<std::vector<std::string>> problems_of_shards(Invocation& call);

}  // namespace kvhost::kvctl
