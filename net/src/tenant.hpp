// What the listeners, loops and connections of one transport share.
//
// Threads:   any.
// Lifetime:  a Tenant belongs to the service, and an Endpoint to its listener.
#pragma once

#include <atomic>
#include <cstdint>
#include <string>

#include "kvhost/abi/net.h"
#include "kvhost/context.hpp"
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
};

struct Tenant {
  std::string name;
  uint32_t threads;
  Log log;
  NetMetrics metrics;
  MemoryBudget& budget;
  kvh_net table;
};

struct Endpoint {
  const Tenant& tenant;
  const kvh_net_handler handler;
  void* const self;
  std::atomic<uint64_t> max_connections{0};
  std::atomic<uint64_t> connections{0};
};

}  // namespace kvhost::net
