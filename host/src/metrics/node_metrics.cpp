#include "metrics/node_metrics.hpp"

#include <dirent.h>
#include <sys/resource.h>
#include <unistd.h>

#include <cstdio>
#include <cstdlib>
#include <ctime>
#include <memory>
#include <utility>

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

void NodeMetrics::collect(std::vector<MetricFamily>& out) {
  const auto family = [&](MetricType type, const char* name, const char* help,
                          std::vector<std::string> labels) -> MetricFamily& {
    return add_family(out, type, name, help, std::move(labels));
  };
  family(MetricType::kGauge, "kvhost_build_info", "The program's version; always 1.", {"version"})
      .add(1, {settings_.host_version});
  family(MetricType::kGauge, "kvhost_node_info", "The node's id; always 1.", {"node"})
      .add(1, {settings_.node_id});
  family(MetricType::kGauge, "kvhost_node_ready",
         "1 while the node can serve reads and writes; the same as /v1/ready.", {})
      .add(is_ready_() ? 1 : 0);
  family(MetricType::kCounter, "kvhost_log_dropped_lines_total",
         "Log lines that were dropped because stderr was not read fast enough.", {})
      .add(static_cast<double>(log_.dropped_lines()));
  using Use = support::RequestMemory::Use;
  const support::RequestMemory& memory = *settings_.request_memory;
  family(MetricType::kGauge, "kvhost_request_memory_bytes",
         "Large buffers that count against the budget for requests. The use is connections, writes "
         "or replication.",
         {"use"})
      .add(static_cast<double>(memory.used(Use::kConnections)), {"connections"})
      .add(static_cast<double>(memory.used(Use::kWrites)), {"writes"})
      .add(static_cast<double>(memory.used(Use::kReplication)), {"replication"});
  family(MetricType::kGauge, "kvhost_request_memory_limit_bytes",
         "The budget for requests. Above it, the node receives large requests one at a time.", {})
      .add(static_cast<double>(memory.limit()));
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
