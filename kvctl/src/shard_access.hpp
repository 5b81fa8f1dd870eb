// How the shard commands reach the groups of a sharded cluster.
//
// Threads:   one for each client.
#pragma once

#include "invocation.hpp"

namespace kvhost::kvctl {

// Connects to the shard's leader, or else to another of its nodes. The client does not route.
Result<client::Client> connect_to_shard(const Invocation& call, const Shard& shard);

// The first shard's map, or the copy of the endpoint if the first shard does not answer.
Result<ShardMap> current_map(Invocation& call);

}  // namespace kvhost::kvctl
