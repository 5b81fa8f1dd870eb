// Asks other groups who they are. Any node answers from its own records, even without a quorum.
//
// Threads:   any that may block.
// Errors:    those of the Link. NOT_SUPPORTED comes from an older release.
#pragma once

#include <chrono>

#include "link.hpp"
#include "registry.hpp"

namespace kvhost::sharding {

inline Result<Attendance> inquire(const Settings& settings, const Names& endpoints,
                                  const Inquiry& inquiry = {}) {
  return Link(settings).call<Attendance>(endpoints, "inquire", inquiry, std::chrono::seconds(1));
}

// Asks each of the nodes to report to the first shard at the given addresses.
inline void introduce(const Settings& settings, const Names& nodes, const Names& first_shard) {
  for (const std::string& node : nodes) static_cast<void>(inquire(settings, {node}, {first_shard}));
}

}  // namespace kvhost::sharding
