// The C tables over a MetricsRegistry.
//
// Threads:   any.
// Lifetime:  the tables borrow the registry.
#pragma once

#include "kvhost/abi/host.h"
#include "kvhost/abi/metrics.h"

namespace kvhost::host {

class MetricsRegistry;

// One component's table. An old and a new instance of a component share their series, so a series
// stays until each of its users has retired it.
struct MetricsUser {
  explicit MetricsUser(MetricsRegistry& shared);
  MetricsUser(const MetricsUser&) = delete;
  MetricsUser& operator=(const MetricsUser&) = delete;

  MetricsRegistry& registry;
  const kvh_metrics table;
};

kvh_registry make_registry_table(MetricsRegistry& registry);

}  // namespace kvhost::host
