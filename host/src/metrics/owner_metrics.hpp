// The metrics that the owners of a node's state add to those of the engine and the strategy.
//
// Threads:   any.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "diagnosis/encryption_summary.hpp"
#include "metrics/metric_family.hpp"
#include "request/node_facts.hpp"

namespace kvhost::host {

struct PluginMetric {
  std::string plugin_id;
  std::string version;
  std::string kind;  // "kvhost.compaction/1"
  std::string component;
  uint64_t faults = 0;
};

// Each reads only the findings of its own owner.
void collect_storage_metrics(const NodeFindings& found, std::vector<MetricFamily>& out);
void collect_membership_metrics(const NodeFindings& found, std::vector<MetricFamily>& out);
void collect_reload_metrics(const NodeFindings& found, std::vector<MetricFamily>& out);
void collect_access_metrics(const NodeFindings& found, std::vector<MetricFamily>& out);

// `summary` is empty on a node that has never had a key.
void collect_encryption_metrics(const support::EncryptionSummary& summary,
                                std::vector<MetricFamily>& out);
void collect_plugin_metrics(const std::vector<PluginMetric>& plugins,
                            std::vector<MetricFamily>& out);

}  // namespace kvhost::host
