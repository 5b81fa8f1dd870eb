// Measures the limited prefixes in rounds, one prefix at a time.
//
// Threads:   start() and stop() on the control thread. The rounds run on a thread of their own.
// Lifetime:  borrows the limits. Call stop() after a start() that has succeeded.
// Errors:    a failed measurement is logged, and repeated in the next round.
#pragma once

#include <chrono>
#include <condition_variable>
#include <cstdint>
#include <mutex>
#include <thread>

#include "kvhost/store.hpp"
#include "size_limits.hpp"

namespace kvhost::quota {

class SizeMeter {
 public:
  SizeMeter(Store store, Log log, SizeLimits& limits, std::chrono::nanoseconds least_pause)
      : store_(store), log_(log), limits_(limits), least_pause_(least_pause) {}

  // Waits briefly for the first round, so that a restart or a reload does not usually open a full
  // prefix for a moment.
  Status start();
  void stop();

 private:
  void run();
  // Returns the first failure.
  Status run_round();
  Result<uint64_t> measure(const PrefixSize& prefix);

  const Store store_;
  const Log log_;
  SizeLimits& limits_;
  const std::chrono::nanoseconds least_pause_;
  uint64_t session_ = 0;

  std::mutex mutex_;
  std::condition_variable changed_;
  bool has_ended_round_ = false;
  bool is_stopping_ = false;
  std::thread thread_;
};

}  // namespace kvhost::quota
