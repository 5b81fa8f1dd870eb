// The metrics about bad disks.
//
// Threads:   any.
#pragma once

#include <functional>
#include <utility>
#include <vector>

#include "diagnosis/disk_health.hpp"
#include "metrics/metric_family.hpp"

namespace kvhost::host {

class DiskMetrics final : public MetricsSource {
 public:
  explicit DiskMetrics(std::function<support::DiskHealth()> health) : health_(std::move(health)) {}
  void collect(std::vector<MetricFamily>& out) override;

 private:
  const std::function<support::DiskHealth()> health_;
};

}  // namespace kvhost::host
