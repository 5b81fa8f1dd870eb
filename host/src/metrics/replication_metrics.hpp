// Tells how replication goes as metric families: what the strategy says about the cluster in its
// status, and what this node knows of its own state.
//
// Threads:   any.
// Lifetime:  borrows the ordering.
// Errors:    a member that the strategy's status lacks, or has in another type, is left out.
#pragma once

#include "kvhost/engine/statistics.hpp"
#include "metrics/metric_family.hpp"
#include "request/ordering.hpp"

namespace kvhost::host {

class ReplicationMetrics final : public MetricsSource {
 public:
  explicit ReplicationMetrics(const Ordering& ordering) : ordering_(ordering) {}
  void collect(std::vector<MetricFamily>& out) override;
  // Adds the member "log_syncs" of the strategy's status, if there is one.
  void add_log_syncs(engine::DurationHistogram& total) const;

 private:
  const Ordering& ordering_;
};

}  // namespace kvhost::host
