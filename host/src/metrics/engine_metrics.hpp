// Tells the engine's statistics and the store's counters as metric families, read when asked.
//
// Threads:   any.
// Lifetime:  borrows both.
// Reading:   docs/reference/metrics.md is generated from the families here and in node_metrics.hpp.
#pragma once

#include <functional>
#include <utility>

#include "kvhost/engine/engine.hpp"
#include "metrics/metric_family.hpp"
#include "request/store_counters.hpp"

namespace kvhost::host {

class EngineMetrics final : public MetricsSource {
 public:
  // Adds the syncs of a strategy's own log, which takes the place of the WAL.
  using AddLogSyncs = std::function<void(engine::DurationHistogram&)>;

  EngineMetrics(engine::Engine& engine, const StoreCounters& store, AddLogSyncs add_log_syncs = {})
      : engine_(engine), store_(store), add_log_syncs_(std::move(add_log_syncs)) {}
  void collect(std::vector<MetricFamily>& out) override;

 private:
  engine::Engine& engine_;
  const StoreCounters& store_;
  const AddLogSyncs add_log_syncs_;
};

}  // namespace kvhost::host
