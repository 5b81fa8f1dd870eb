// A wall clock that does not follow a forward leap of the system clock. It measures the system
// clock against CLOCK_BOOTTIME, so a suspend is not a leap. The time at startup is trusted.
//
// Threads:   any.
#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>

#include "kvhost/engine/clock.hpp"

namespace kvhost::host {

// Milliseconds since boot, including suspends.
int64_t boot_ms();

class GuardedClock final : public engine::Clock {
 public:
  explicit GuardedClock(std::chrono::nanoseconds max_leap);

  // During a leap, this continues from the last time that was trusted.
  uint64_t wall_ms() override;
  uint64_t monotonic_ns() override { return engine::system_clock().monotonic_ns(); }
  // Trusts the system clock as it is now.
  void accept();
  int64_t max_leap_ms() const { return max_leap_ms_; }

 private:
  const int64_t max_leap_ms_;
  // The highest trusted value of wall time minus boot time. Keeping the highest means that the
  // correction of a backward step is not a leap.
  std::atomic<int64_t> offset_ms_{0};
};

}  // namespace kvhost::host
