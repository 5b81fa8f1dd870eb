// The engine's figures for the sections of kvh_store.info.
//
// Threads:   functions any.
#pragma once

#include <boost/json.hpp>

#include "diagnosis/node_stats.hpp"
#include "kvhost/engine/engine.hpp"
#include "request/store_counters.hpp"

namespace kvhost::host {

// Null, or {"code", "message"}.
boost::json::value status_json(const Status& status);
// For `status`: what an operator looks at first.
support::EngineSummary engine_summary(engine::Engine& engine);
// For `stats`: every counter and gauge.
support::EngineStats engine_stats(const engine::Statistics& statistics);
support::StoreStats store_stats(const StoreCounters& counters);
// For `lsm`: the tree, newest run first; keys with bytes that do not print as \xNN.
support::LsmTree lsm_tree(engine::Engine& engine);

}  // namespace kvhost::host
