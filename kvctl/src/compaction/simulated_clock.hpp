// A clock whose time the caller sets. Its monotonic time stands still, which turns off the timers
// that the engine bases on it.
//
// Threads:   any.
#pragma once

#include <atomic>

#include "kvhost/engine/clock.hpp"

namespace kvhost::kvctl {

struct SimulatedClock final : engine::Clock {
  uint64_t wall_ms() override { return now_ms; }
  uint64_t monotonic_ns() override { return 1'000'000'000; }

  std::atomic<uint64_t> now_ms{0};
};

}  // namespace kvhost::kvctl
