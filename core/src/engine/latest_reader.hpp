// What the resolver of batches asks about the state that a batch meets.
//
// Threads:   the leader of the writes.
#pragma once

#include <span>
#include <string_view>
#include <vector>

#include "kvhost/engine/engine.hpp"

namespace kvhost::engine {

class LatestReader {
 public:
  virtual ~LatestReader() = default;
  // The newest published record of an engine key, unless it is deleted or expired at `now_ms`.
  // `memory_only`: kNeedsDisk where memory alone does not know.
  virtual Result<GetResult> latest(std::string_view engine_key, uint64_t now_ms,
                                   bool memory_only) = 0;
  // The same for a few keys, which wait for memory together. TOO_LARGE when their values are not
  // worth holding at once.
  virtual Result<std::vector<GetResult>> latest(std::span<const std::string_view> engine_keys,
                                                uint64_t now_ms, bool memory_only) = 0;
  // The same for a range. It may read from the disk.
  virtual Result<std::unique_ptr<Iterator>> latest_rows(const Range& range, uint64_t now_ms) = 0;
};

}  // namespace kvhost::engine
