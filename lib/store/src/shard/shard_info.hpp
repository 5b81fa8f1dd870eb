// What a node reports about its shard and the cluster.
//
// Threads:   any. Each function may read two small records from the disk.
#pragma once

#include <boost/json.hpp>
#include <optional>
#include <string>

#include "shard/router.hpp"

namespace kvhost::host {

// The info section "shards".
Result<boost::json::value> shards_json(Router& router, engine::Engine& engine);
// Why the node cannot serve or redirect every key, if it cannot.
std::optional<std::string> shard_obstacle(Router& router, engine::Engine& engine);

}  // namespace kvhost::host
