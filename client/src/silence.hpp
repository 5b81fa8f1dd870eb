// Decides when a node has gone silent. A slow request proves nothing, so a connection that waits
// without receiving anything sends a ping first.
//
// Threads:   one at a time; the Channel guards it.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>

namespace kvhost::client {

class Silence {
 public:
  enum class Action : uint8_t { kNone, kPing, kGiveUp };

  explicit Silence(std::chrono::milliseconds timeout)
      : interval_(std::max(timeout / kTicks, std::chrono::milliseconds(1))) {}

  std::chrono::milliseconds interval() const { return interval_; }

  // Call it once an interval. `arrivals` grows whenever the node sends something. It counts ticks
  // instead of time, so that a pause of the client's own process is not held against the node.
  Action tick(uint64_t arrivals, bool is_waiting) {
    const bool is_quiet = arrivals == arrivals_ && (is_waiting || quiet_ticks_ >= kPingTick);
    arrivals_ = arrivals;
    quiet_ticks_ = is_quiet ? quiet_ticks_ + 1 : 0;
    if (quiet_ticks_ == kPingTick) return Action::kPing;
    return quiet_ticks_ >= kTicks ? Action::kGiveUp : Action::kNone;
  }

  // Whether the ping is overdue, and nothing else has arrived either.
  bool has_given_up(uint64_t arrivals) const {
    return arrivals == arrivals_ && quiet_ticks_ >= kTicks;
  }

 private:
  static constexpr int64_t kPingTick = 2;
  static constexpr int64_t kTicks = 5;

  const std::chrono::milliseconds interval_;
  uint64_t arrivals_ = 0;
  int64_t quiet_ticks_ = 0;
};

}  // namespace kvhost::client
