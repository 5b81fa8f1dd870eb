// The last count of keys that INFO made. Many clients ask for INFO on every connect, and counting
// looks at every key, values included: a count that took long is told again for twenty times as
// long, so that INFO never takes more than a twentieth of a thread. One that was quick is made
// anew.
//
// Threads:   any.
#pragma once

#include <array>
#include <cstdint>
#include <mutex>
#include <optional>

#include "command/key_view.hpp"

namespace kvhost::resp {

struct KeyspaceCount {
  uint64_t keys = 0;
  uint64_t ends = 0;  // keys with a ttl
};
using KeyspaceCounts = std::array<KeyspaceCount, kDatabases>;

class LastKeyspaceCount {
 public:
  // `flushes`: how many FLUSHDB and FLUSHALL there were. After another one nothing is remembered.
  // A count covers only the keys of one login `group`.
  std::optional<KeyspaceCounts> recall(uint64_t now_ns, uint64_t flushes, uint64_t group) const {
    const std::lock_guard lock(mutex_);
    if (now_ns >= good_until_ns_ || flushes != flushes_ || group != group_) return std::nullopt;
    return counts_;
  }
  void note(const KeyspaceCounts& counts, uint64_t began_ns, uint64_t now_ns, uint64_t flushes,
            uint64_t group) {
    const uint64_t took_ns = now_ns - began_ns;
    if (took_ns < kQuickNs) return;
    const std::lock_guard lock(mutex_);
    counts_ = counts;
    flushes_ = flushes;
    group_ = group;
    good_until_ns_ = now_ns + 20 * took_ns;
  }

 private:
  static constexpr uint64_t kQuickNs = 5'000'000;

  mutable std::mutex mutex_;
  KeyspaceCounts counts_{};
  uint64_t flushes_ = 0;
  uint64_t group_ = 0;
  uint64_t good_until_ns_ = 0;
};

}  // namespace kvhost::resp
