// Tells facts of the process and of its plugins as metric families: build, plugins and their
// faults, resident memory, open files, uptime, work that waits for the executor.
//
// Threads:   any; set_plugins on the control thread.
// Lifetime:  borrows the executor.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <mutex>
#include <string>
#include <vector>

#include "metrics/metric_family.hpp"
#include "runtime/executor_service.hpp"
#include "request/node_view.hpp"
#include "support/request_memory.hpp"

namespace kvhost::host {

struct PluginMetric {
  std::string plugin_id;
  std::string version;
  std::string kind;  // "kvhost.compaction/1"
  std::string component;
  uint64_t faults = 0;
};

class NodeMetrics final : public MetricsSource {
 public:
  NodeMetrics(std::string version, std::string node_id, const ExecutorService& executor)
      : version_(std::move(version)), node_id_(std::move(node_id)), executor_(executor) {}

  // Asked at every collection, on the collecting thread.
  void set_plugins(std::function<std::vector<PluginMetric>()> plugins);
  // Before the first collection.
  void set_findings(std::function<NodeFindings()> findings) { findings_ = std::move(findings); }
  void set_filters(std::function<std::vector<support::FilterSummary>()> filters) {
    filters_ = std::move(filters);
  }
  void set_readiness(std::function<bool()> is_ready) { is_ready_ = std::move(is_ready); }
  void set_request_memory(std::shared_ptr<const support::RequestMemory> memory) {
    request_memory_ = std::move(memory);
  }
  void collect(std::vector<MetricFamily>& out) override;

 private:
  const std::string version_;
  const std::string node_id_;
  const ExecutorService& executor_;
  const std::chrono::steady_clock::time_point started_ = std::chrono::steady_clock::now();
  std::shared_ptr<const support::RequestMemory> request_memory_ =
      std::make_shared<support::RequestMemory>(0);
  std::mutex mutex_;
  std::function<std::vector<PluginMetric>()> plugins_;
  std::function<std::vector<support::FilterSummary>()> filters_;
  std::function<bool()> is_ready_ = [] { return false; };
  std::function<NodeFindings()> findings_ = [] { return NodeFindings(); };
};

}  // namespace kvhost::host
