// Chooses how far the log is cut during an erasure. A follower that is fetching entries gets a few
// seconds for them, which saves it a checkpoint. It cannot delay the erasure for longer.
//
// Threads:   one.
// Lifetime:  one erasure.
#pragma once

#include <algorithm>
#include <cstdint>

#include "protocol/position.hpp"

namespace kvhost::leader_follower {

class ErasureGrace {
 public:
  // The log may be cut up to `limit`, and the followers are fetching the entries above `streamed`.
  uint64_t cut(uint64_t limit, uint64_t streamed, Nanos now) {
    if (now >= due_) {
      overdue_index_ = due_index_;
      due_index_ = limit;
      due_ = now + kGrace;
    }
    return std::min(limit, std::max(streamed, overdue_index_));
  }

 private:
  static constexpr Nanos kGrace = 5 * kSecond;
  Nanos due_ = 0;
  uint64_t due_index_ = 0;      // the limit when the current period began
  uint64_t overdue_index_ = 0;  // the limit when the previous period began
};

}  // namespace kvhost::leader_follower
