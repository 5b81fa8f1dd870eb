#include "replica/guarded_clock.hpp"

#include <ctime>

namespace kvhost::host {

int64_t boot_ms() {
  timespec now{};
  ::clock_gettime(CLOCK_BOOTTIME, &now);
  return now.tv_sec * 1000 + now.tv_nsec / 1'000'000;
}

GuardedClock::GuardedClock(std::chrono::nanoseconds max_leap)
    : max_leap_ms_(std::chrono::duration_cast<std::chrono::milliseconds>(max_leap).count()) {
  accept();
}

void GuardedClock::accept() {
  const auto wall = static_cast<int64_t>(engine::system_clock().wall_ms());
  offset_ms_.store(wall - boot_ms(), std::memory_order_relaxed);
}

uint64_t GuardedClock::wall_ms() {
  // In this order, a pause between the two readings cannot look like a leap.
  const auto wall = static_cast<int64_t>(engine::system_clock().wall_ms());
  const int64_t boot = boot_ms();
  int64_t trusted = offset_ms_.load(std::memory_order_relaxed);
  if (wall - boot > trusted + max_leap_ms_) return static_cast<uint64_t>(boot + trusted);
  if (wall - boot > trusted) offset_ms_.compare_exchange_strong(trusted, wall - boot);
  return static_cast<uint64_t>(wall);
}

}  // namespace kvhost::host
