// Whether a node should get traffic: all requests, or at least reads.
//
// Threads:   any. It asks the strategy for its view.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "admin/admin_parts.hpp"

namespace kvhost::host {

struct Readiness {
  // Why the node is not ready. If there is no reason, it accepts writes.
  std::vector<std::string> reasons;
  // Whether it serves current data at the default read level, as it does on a full disk.
  bool serves_reads = true;
};

Readiness readiness_of(AdminParts& admin);

// Why the strategy executes no writes, according to its view.
std::optional<std::string> obstacle_of(const Ordering& ordering);

}  // namespace kvhost::host
