// Whether the incarnation in a replication position distinguishes its cluster from all others.
//
// Threads:   any.
// Lifetime:  no state.
// Errors:    none.
#pragma once

#include <cstdint>

namespace kvhost::engine {

// A small number is taken for a constant in the strategy's source. The members of such a cluster
// derive their database's identity from its first write.
constexpr bool is_random_cluster_number(uint64_t incarnation) { return incarnation > UINT32_MAX; }

}  // namespace kvhost::engine
