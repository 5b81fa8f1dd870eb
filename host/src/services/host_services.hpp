// What the host offers to components: one kvh_host table each, over services that all share.
//
// Threads:   host_for() and stop() on the control thread; the tables on any thread.
// Lifetime:  the tables and everything behind them live until this is destroyed, which is after
// every
//            component is. The log, the store and the journal are borrowed.
// Errors:    a service that a component is not offered is null.
#pragma once

#include <chrono>
#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "kvhost/abi/host.h"
#include "kvhost/abi/journal.h"
#include "kvhost/abi/store.h"
#include "kvhost/net/net_service.hpp"
#include "logging/log.hpp"
#include "metrics/metrics_registry.hpp"
#include "runtime/executor_service.hpp"
#include "runtime/timer_service.hpp"

namespace kvhost::host {

struct ServiceSettings {
  std::string node_id = "node";
  std::string host_version = "0";
  std::string data_dir;  // absolute
  uint64_t max_key_bytes = uint64_t{64} << 10;
  uint64_t max_value_bytes = uint64_t{64} << 20;
  uint64_t max_batch_bytes = uint64_t{256} << 20;
  std::chrono::nanoseconds request_timeout = std::chrono::seconds(5);
  std::shared_ptr<support::RequestMemory> request_memory =
      std::make_shared<support::RequestMemory>(uint64_t{256} << 20);
  bool allow_insecure = false;
  bool requires_login = false;
  net::LoginLimits login_limits;
  uint64_t min_send_rate = net::kDefaultMinSendRate;
  ExecutorSettings executor;
};

// What one component gets beyond log, node, timer, executor and metrics.
struct ServiceOffer {
  uint32_t io_threads = 1;               // its share of [node] io_threads
  const kvh_store* store = nullptr;      // for transports and services
  const kvh_journal* journal = nullptr;  // for replication strategies
  bool uses_tls = false;                 // its listeners use [security.tls]
  bool is_service = false;               // it gets the store without the network
  bool is_exporter = false;              // it gets the network without the store
  bool is_behind_proxy = false;          // it has trusted proxies
};

class HostServices {
 public:
  HostServices(ServiceSettings settings, Log& log);
  ~HostServices();
  HostServices(const HostServices&) = delete;
  HostServices& operator=(const HostServices&) = delete;

  // A table for the component `name`, whose log lines carry that name. A second call makes a second
  // table.
  const kvh_host& host_for(std::string name, const ServiceOffer& offer = {});

  TimerService& timer() { return timer_; }
  ExecutorService& executor() { return executor_; }
  net::NetService& net() { return net_; }
  MetricsRegistry& metrics() { return metrics_; }
  const ServiceSettings& settings() const { return settings_; }

  // Runs what the executor has taken and joins all threads. Timers that are not due never fire.
  // Call it after every component and the store are stopped.
  void stop();

 private:
  struct ComponentTables;

  ServiceSettings settings_;
  Log& log_;
  MetricsRegistry metrics_;
  TimerService timer_;
  // A plugin's callback that hangs must not delay the deadlines of requests.
  TimerService plugin_timer_;
  ExecutorService executor_;
  net::NetService net_;
  std::vector<std::unique_ptr<ComponentTables>> tables_;
};

}  // namespace kvhost::host
