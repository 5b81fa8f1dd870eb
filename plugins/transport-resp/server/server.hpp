// What all connections share: the store, limits that CONFIG can change, counters, and the places
// where connections meet.
//
// Threads:   any.
// Lifetime:  outlives every session.
#pragma once

#include <array>
#include <atomic>
#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "kvhost/context.hpp"
#include "kvhost/store.hpp"
#include "script/script_cache.hpp"
#include "script/script_stages.hpp"
#include "server/client.hpp"
#include "server/error_stats.hpp"
#include "server/key_arrivals.hpp"
#include "server/key_queue.hpp"
#include "server/keyspace_count.hpp"
#include "server/monitor_hub.hpp"
#include "server/node_status.hpp"
#include "server/recent_rate.hpp"
#include "server/remembered_settings.hpp"
#include "server/resp_metrics.hpp"
#include "server/resp_options.hpp"
#include "server/scan_cursors.hpp"
#include "server/sentinel_view.hpp"
#include "server/slow_log.hpp"

namespace kvhost::resp {

// The Redis whose behaviour the commands follow, as clients ask for it.
inline constexpr std::string_view kRedisVersion = "7.2.4";

// What CONFIG SET may change.
struct LiveSettings {
  std::atomic<uint64_t> max_clients{10'000};
  std::atomic<uint64_t> output_limit{0};
  std::atomic<uint64_t> keys_limit{0};
  std::atomic<bool> has_own_keys_limit{false};  // it is not the default
  std::atomic<uint64_t> input_limit{0};
  std::atomic<uint64_t> idle_timeout_ns{0};
  std::atomic<int64_t> slowlog_us{10'000};
  std::atomic<uint64_t> slowlog_length{128};
  std::atomic<uint64_t> max_bulk_bytes{0};
  std::atomic<uint64_t> max_request_bytes{0};  // one command, or those of a transaction
  std::atomic<uint64_t> max_memory{0};         // of the process; 0: no limit
  std::atomic<bool> is_sentinel{true};
  std::atomic<bool> allows_scripts{true};
  std::atomic<uint64_t> script_instructions{0};
  std::atomic<std::chrono::nanoseconds> script_loop_time{};
  std::atomic<uint64_t> script_memory_bytes{0};
};

struct ServerCounters {
  std::atomic<uint64_t> connections{0};
  std::atomic<uint64_t> refused_connections{0};
  std::atomic<uint64_t> commands{0};
  std::atomic<uint64_t> errors{0};
  std::atomic<uint64_t> input_bytes{0};
  std::atomic<uint64_t> output_bytes{0};
  std::atomic<uint64_t> hits{0};
  std::atomic<uint64_t> misses{0};
  std::atomic<uint64_t> retries{0};
  std::atomic<uint64_t> output_limit_closes{0};
  std::atomic<uint64_t> blocked_clients{0};
};

uint64_t resident_bytes();

class Server {
 public:
  Server(const Context& context, const kvh_store& table, const RespOptions& options);
  Server(const Server&) = delete;
  Server& operator=(const Server&) = delete;

  void apply(const RespOptions& options);
  // Looks whether the process has more memory than max_memory; then commands that need more are
  // refused. Called when the limit changes, and every second.
  void judge_memory();
  // What is done every second, by each I/O thread.
  void look(uint64_t now_ns);
  // The time that expiry is judged by. This machine's clock may be wrong.
  uint64_t now_ms() const {
    const uint64_t known = Store(&store).now_ms();
    return known != 0 ? known : unix_ms();
  }
  bool is_sharded() const { return Store(&store).is_sharded(); }
  // As INFO and HELLO name it.
  std::string_view mode() const {
    return is_sentinel_port ? "sentinel" : is_sharded() ? "cluster" : "standalone";
  }
  // Empty unless this node is a replica. The host is empty while no leader is known.
  std::optional<MasterLink> replicated_master() const;
  // The error to send for a failure of the store. Cluster clients retry CLUSTERDOWN, but not the
  // other errors that mean that nothing was executed.
  Status for_client(const Status& failure) const;
  // Of what a client may ask at once; settings.max_request_bytes is not above it.
  uint64_t largest_request_bytes() const { return node.max_batch_bytes + (uint64_t{1} << 20); }

  const kvh_store& store;
  const NodeInfo node;
  const Log log;
  const uint64_t started_ns = steady_ns();
  const uint64_t started_unix_s = unix_ms() / 1000;
  const std::string run_id;
  const bool has_debug;
  const bool is_sentinel_port;

  LiveSettings settings;
  RememberedSettings remembered;
  ServerCounters counters;
  RespMetrics metrics;
  // By Command::index. Rejected calls were not begun.
  std::vector<std::atomic<uint64_t>> calls;
  std::vector<std::atomic<uint64_t>> rejected_calls;
  std::vector<std::atomic<uint64_t>> failed_calls;
  ErrorStats errors;
  RecentRate command_rate;
  RecentRate input_rate;  // of bytes
  RecentRate output_rate;
  SentinelView sentinel;
  NodeStatus node_status;
  ClientRegistry clients;
  MonitorHub monitors;
  KeyQueue keys;
  KeyArrivals arrivals;
  ScanCursors cursors;
  SlowLog slow_log;
  ScriptCache scripts;
  ScriptStages script_stages;
  LastKeyspaceCount keyspace;
  std::atomic<uint64_t> buffered_input{0};
  std::atomic<uint64_t> listed_bytes{0};  // of all ListedKeys
  std::atomic<bool> is_out_of_memory{false};
  std::atomic<uint64_t> last_save_unix_s{started_unix_s};
  std::atomic<uint32_t> saves_under_way{0};
  std::atomic<bool> has_save_failed{false};  // the last one
  std::atomic<uint16_t> port{0};
  std::string host;  // that it listens on; set before there are connections
  // Passes settings.max_clients and settings.idle_timeout_ns to the listener.
  std::function<void()> apply_limits = [] {};
  // What SHUTDOWN does.
  std::function<void()> shut_down;
};

}  // namespace kvhost::resp
