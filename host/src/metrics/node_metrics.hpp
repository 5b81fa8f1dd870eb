// The metrics of the process: its version, readiness, memory, open files, uptime and queues.
//
// Threads:   any.
// Lifetime:  borrows the services and the log.
#pragma once

#include <chrono>
#include <functional>
#include <utility>
#include <vector>

#include "metrics/metric_family.hpp"
#include "services/host_services.hpp"

namespace kvhost::host {

class NodeMetrics final : public MetricsSource {
 public:
  NodeMetrics(const ServiceSettings& settings, const ExecutorService& executor, const Log& log,
              std::function<bool()> is_ready)
      : settings_(settings), executor_(executor), log_(log), is_ready_(std::move(is_ready)) {}

  void collect(std::vector<MetricFamily>& out) override;

 private:
  const ServiceSettings& settings_;
  const ExecutorService& executor_;
  const Log& log_;
  const std::function<bool()> is_ready_;
  const std::chrono::steady_clock::time_point started_ = std::chrono::steady_clock::now();
};

}  // namespace kvhost::host
