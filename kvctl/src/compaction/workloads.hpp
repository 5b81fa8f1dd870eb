// The writes on which compaction policies are compared, and the built-in generators of such writes.
//
// Threads:   any. A workload may be played many times, and always gives the same writes.
// Errors:    those of the sink.
#pragma once

#include <array>
#include <cstdint>
#include <functional>
#include <string>
#include <string_view>

#include "kvhost/engine/write_batch.hpp"

namespace kvhost::kvctl {

// Expiries in the batch are absolute.
using WriteSink = std::function<Status(uint64_t time_ms, const engine::WriteBatch& batch)>;

struct Workload {
  uint64_t start_ms = 0;
  uint64_t end_ms = 0;
  uint64_t bytes = 0;  // the sum of the sizes of the encoded batches, approximately
  // A database to start from, or empty.
  std::string base{};
  uint64_t base_bytes = 0;
  std::function<Status(const WriteSink&)> play{};
};

inline constexpr std::array<std::string_view, 5> kWorkloadNames = {"overwrites", "appends",
                                                                   "sessions", "queue", "mix"};

// Spreads `bytes` of writes evenly over the interval. Requires one of kWorkloadNames.
Workload built_in_workload(std::string_view name, uint64_t bytes, uint64_t start_ms,
                           uint64_t duration_ms, uint64_t seed);

}  // namespace kvhost::kvctl
