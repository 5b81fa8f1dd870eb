// What the listeners, loops and connections of one transport share.
//
// Threads:   any.
// Lifetime:  a Tenant belongs to the service, and an Endpoint to its listener.
#pragma once

#include <atomic>
#include <cstdint>
#include <mutex>
#include <string>
#include <vector>

#include "kvhost/abi/net.h"
#include "kvhost/context.hpp"
#include "kvhost/net/net_service.hpp"
#include "kvhost/tls/context.hpp"
#include "memory_budget.hpp"

// The ABI's opaque types are the base classes of Listener, Loop and Connection.
struct kvh_net_listener {};
struct kvh_net_loop {};
struct kvh_net_connection {};

namespace kvhost::net {

struct NetMetrics {
  Series connections;
  Series accepted;
  Series refused;
  Series evicted;
  Series received_bytes;
  Series sent_bytes;
  Series handshake_failures;
  Series login_timeouts;
};

// What a new connection must pass. All transports share it.
class Admission {
 public:
  Admission(uint64_t timeout, uint64_t most_pending)
      : timeout_ns(timeout), max_pending(most_pending) {}

  void set_tls(const tls::Context& context) {
    const std::lock_guard lock(mutex_);
    tls_ = context;
  }
  tls::Context tls() const {
    const std::lock_guard lock(mutex_);
    return tls_;
  }

  const uint64_t timeout_ns;
  const uint64_t max_pending;  // for each transport
  // It is set before the first listener exists.
  NetService::RejectionReporter report_rejection = [](auto&&... /*facts*/) {};

 private:
  mutable std::mutex mutex_;
  tls::Context tls_;
};

class Listener;

struct Tenant {
  std::string name;
  uint32_t threads;
  Log log;
  const void* identity;  // for a WatchedCall
  NetMetrics metrics;
  MemoryBudget& budget;
  const Admission& admission;
  bool uses_tls;
  bool requires_login;
  bool has_listened;
  kvh_net table;
  TrustedProxies proxies{};  // set before the first listener exists
  // The control thread's.
  std::vector<Listener*> listeners{};
  // Not empty during a handover. The tenant listens on their sockets, and does not accept yet.
  std::vector<const Tenant*> predecessors{};
};

struct Endpoint {
  const Tenant& tenant;
  const kvh_net_handler handler;
  void* const self;
  const std::string protocols;  // see kvh_net_listen
  const bool takes_forwarded_for;
  std::atomic<uint64_t> max_connections{0};
  std::atomic<uint64_t> connections{0};
  // Connections that exist in any state, including closed ones that are not released.
  std::atomic<uint64_t> handles{0};
  std::size_t loops = 1;
};

}  // namespace kvhost::net
