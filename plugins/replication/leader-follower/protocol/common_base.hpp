// Makes a node a member of a cluster whose members all hold the same state, without any message.
//
// Threads:   any.
// Lifetime:  keeps nothing.
// Errors:    CONFIG_ERROR if the options do not fit the members; CONFLICT for the journal of
//            another cluster. `recovered` is then unchanged.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "protocol/replica_settings.hpp"

namespace kvhost::leader_follower {

// Records the base as index 1, unless an earlier start has done so. The caller must make
// `recovered.state` durable before Replica::start(), or a crash could let the leader use its first
// epoch twice.
Status adopt_base(uint64_t incarnation, const std::string& leader,
                  const std::vector<std::string>& ids, const ReplicaSettings& settings,
                  Recovered& recovered);

}  // namespace kvhost::leader_follower
