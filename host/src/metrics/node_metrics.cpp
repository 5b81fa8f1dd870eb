#include "metrics/node_metrics.hpp"

#include <dirent.h>
#include <sys/resource.h>
#include <unistd.h>

#include <cstdio>
#include <cstdlib>
#include <ctime>
#include <memory>
#include <utility>

#include "metrics/filter_metrics.hpp"
#include "services/process_memory.hpp"

namespace kvhost::host {
namespace {

uint64_t open_files() {
  const std::unique_ptr<DIR, int (*)(DIR*)> directory(opendir("/proc/self/fd"), &closedir);
  if (directory == nullptr) return 0;
  uint64_t entries = 0;
  while (readdir(directory.get()) != nullptr) ++entries;
  // Not counted: ".", ".." and the directory that is being read.
  return entries > 3 ? entries - 3 : 0;
}

double cpu_seconds() {
  timespec used{};
  ::clock_gettime(CLOCK_PROCESS_CPUTIME_ID, &used);
  return static_cast<double>(used.tv_sec) + static_cast<double>(used.tv_nsec) / 1e9;
}

double max_open_files() {
  rlimit limit{};
  ::getrlimit(RLIMIT_NOFILE, &limit);
  return static_cast<double>(limit.rlim_cur);
}

}  // namespace

void NodeMetrics::set_plugins(std::function<std::vector<PluginMetric>()> plugins) {
  const std::lock_guard lock(mutex_);
  plugins_ = std::move(plugins);
}

void NodeMetrics::collect(std::vector<MetricFamily>& out) {
  const auto family = [&](MetricType type, const char* name, const char* help,
                          std::vector<std::string> labels) -> MetricFamily& {
    out.push_back({name, help, type, std::move(labels), {}, {}});
    return out.back();
  };
  family(MetricType::kGauge, "kvhost_build_info", "The program's version; always 1.", {"version"})
      .add(1, {version_});
  family(MetricType::kGauge, "kvhost_node_info", "The node's id; always 1.", {"node"})
      .add(1, {node_id_});

  std::function<std::vector<PluginMetric>()> plugins;
  {
    const std::lock_guard lock(mutex_);
    plugins = plugins_;
  }
  MetricFamily info{"kvhost_plugin_info",
                    "A plugin component that is in use; always 1.",
                    MetricType::kGauge,
                    {"plugin", "version", "kind", "component"},
                    {},
                    {}};
  MetricFamily faults{
      "kvhost_plugin_faults_total",
      "Faults of a plugin component: exceptions, invalid results, timeouts, hangs, and "
      "calls that were completed twice or never.",
      MetricType::kCounter,
      {"plugin", "component"},
      {},
      {}};
  const auto filters = filters_ ? filters_() : std::vector<support::FilterSummary>();
  collect_filter_metrics(filters, out);
  if (plugins) {
    for (const auto& each : plugins()) {
      info.add(1, {each.plugin_id, each.version, each.kind, each.component});
      faults.add(static_cast<double>(each.faults), {each.plugin_id, each.component});
    }
  }
  out.push_back(std::move(info));
  out.push_back(std::move(faults));

  family(MetricType::kGauge, "kvhost_node_ready",
         "1 while the node can serve reads and writes; the same as /v1/ready.", {})
      .add(is_ready_() ? 1 : 0);
  const NodeFindings found = findings_();
  family(MetricType::kGauge, "kvhost_disk_free_bytes",
         "Free space on the file system of the data directory, in bytes.", {})
      .add(static_cast<double>(found.disk_free_bytes));
  family(MetricType::kGauge, "kvhost_disk_size_bytes",
         "Size of the file system of the data directory, in bytes.", {})
      .add(static_cast<double>(found.disk_size_bytes));
  family(MetricType::kGauge, "kvhost_backup_last_success_timestamp_seconds",
         "The Unix time of the last successful backup of this node, or 0 if there was none.", {})
      .add(static_cast<double>(found.last_backup_ms) / 1000);
  family(MetricType::kGauge, "kvhost_clock_skew_seconds",
         "How far the system clock is ahead of the clock that the store uses for key expiry; "
         "negative if it is behind.",
         {})
      .add(static_cast<double>(found.clock_skew_ms) / 1000);
  family(MetricType::kGauge, "kvhost_cluster_feature_level",
         "The highest feature level (version of the replicated data format) that every cluster "
         "member supports.",
         {})
      .add(static_cast<double>(found.feature_level));
  family(MetricType::kCounter, "kvhost_log_dropped_lines_total",
         "Log lines that were dropped because stderr was not read fast enough.", {})
      .add(static_cast<double>(found.dropped_log_lines));
  family(MetricType::kCounter, "kvhost_audit_dropped_events_total",
         "Audit events that were dropped because the queue was full or the file could not be "
         "written.",
         {})
      .add(static_cast<double>(found.dropped_audit_events));
  MetricFamily& expiry = family(
      MetricType::kGauge, "kvhost_certificate_expiry_timestamp_seconds",
      "The Unix time at which the first certificate in a loaded file expires. The use is server, "
      "client_ca, peer, peer_ca or shard.",
      {"use"});
  for (const CertificateExpiry& certificate : found.certificates) {
    expiry.add(static_cast<double>(certificate.expires_at_s), {certificate.use});
  }
  using Use = support::RequestMemory::Use;
  family(MetricType::kGauge, "kvhost_request_memory_bytes",
         "Large buffers that count against the budget for requests. The use is connections, writes "
         "or replication.",
         {"use"})
      .add(static_cast<double>(request_memory_->used(Use::kConnections)), {"connections"})
      .add(static_cast<double>(request_memory_->used(Use::kWrites)), {"writes"})
      .add(static_cast<double>(request_memory_->used(Use::kReplication)), {"replication"});
  family(MetricType::kGauge, "kvhost_request_memory_limit_bytes",
         "The budget for requests. Above it, the node receives large requests one at a time.", {})
      .add(static_cast<double>(request_memory_->limit()));
  family(MetricType::kGauge, "kvhost_process_resident_memory_bytes",
         "Resident memory of the process, in bytes.", {})
      .add(static_cast<double>(resident_bytes()));
  family(MetricType::kGauge, "kvhost_process_open_files", "Open file descriptors.", {})
      .add(static_cast<double>(open_files()));
  family(MetricType::kGauge, "kvhost_process_max_open_files", "The limit on open file descriptors.",
         {})
      .add(max_open_files());
  family(MetricType::kCounter, "kvhost_process_cpu_seconds_total",
         "CPU time that the process has used, in user and kernel mode.", {})
      .add(cpu_seconds());
  const std::chrono::duration<double> uptime = std::chrono::steady_clock::now() - started_;
  family(MetricType::kGauge, "kvhost_process_uptime_seconds", "Time since the process started.", {})
      .add(uptime.count());
  family(MetricType::kGauge, "kvhost_executor_queued_tasks",
         "Tasks waiting for a thread, by thread pool.", {"lane"})
      .add(static_cast<double>(executor_.queued(KVH_LANE_READ)), {"read"})
      .add(static_cast<double>(executor_.queued(KVH_LANE_BACKGROUND)), {"background"});
}

}  // namespace kvhost::host
