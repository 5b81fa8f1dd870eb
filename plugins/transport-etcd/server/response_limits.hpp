// The limits on the responses that the transport collects, as shares of [engine] memory.
//
// Threads:   any.
#pragma once

#include <algorithm>
#include <cstdint>

#include "server/allowance.hpp"

namespace kvhost::etcd {

struct ResponseLimits {
  explicit ResponseLimits(uint64_t memory_bytes)
      : streamed_above_bytes(memory_bytes / 8),
        most_whole_bytes(std::max(memory_bytes / 2, uint64_t{16} << 20)),
        collected(memory_bytes / 8) {}

  const uint64_t streamed_above_bytes;  // for a range in key order
  const uint64_t most_whole_bytes;      // for a response that cannot be streamed
  Allowance collected;                  // the rows of all calls
};

}  // namespace kvhost::etcd
