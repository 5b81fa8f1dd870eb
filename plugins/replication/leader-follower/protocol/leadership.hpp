// What a node remembers about leaders, and what it counts, while its own role changes.
//
// Threads:   values.
// Lifetime:  one run of the node. Nothing here is stored.
#pragma once

#include <cstdint>

#include "protocol/position.hpp"

namespace kvhost::leader_follower {

struct ReplicaCounters {
  uint64_t leader_changes = 0;
  uint64_t quorum_failures = 0;
  uint64_t promotions = 0;
};

struct Leadership {
  Epoch epoch;     // followed or led
  Epoch accepted;  // the newest leader that was followed, or led
  // When this node last heard of a leader or a candidate. A former leader resumes some time after.
  Nanos leaderless_since = 0;
  // Starts at a random number in each run and continues across epochs, so that a late reply cannot
  // match a later read round.
  uint64_t next_round = 1;
  ReplicaCounters counters;
};

}  // namespace kvhost::leader_follower
