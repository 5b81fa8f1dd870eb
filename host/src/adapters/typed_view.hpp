// Converts the view that a strategy of ABI 1.3 returns into the host's.
//
// Threads:   any.
// Lifetime:  values.
// Errors:    none. An invalid view becomes an obstacle, so the node is not ready.
#pragma once

#include "diagnosis/cluster_view.hpp"
#include "kvhost/strategy_view.hpp"

namespace kvhost::host {

support::ClusterView from_typed_view(const Result<StrategyView>& given, uint64_t traits,
                                     std::string_view node_id);

}  // namespace kvhost::host
