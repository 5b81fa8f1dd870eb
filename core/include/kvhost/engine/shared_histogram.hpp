// Collects a DurationHistogram from many threads.
//
// Threads:   any, without locks. A read may miss durations that are being recorded.
#pragma once

#include <algorithm>
#include <array>
#include <atomic>
#include <bit>
#include <cstddef>
#include <cstdint>

#include "kvhost/engine/statistics.hpp"

namespace kvhost::engine {

class SharedHistogram {
 public:
  void record(uint64_t duration_ns, uint64_t count = 1) {
    // Bucket i includes its upper bound, kFirstBoundNs × 2^i.
    const uint64_t steps = duration_ns == 0 ? 0 : (duration_ns - 1) / kFirstBoundNs;
    const auto bucket = std::min<std::size_t>(std::bit_width(steps), counts_.size() - 1);
    counts_[bucket].fetch_add(count, std::memory_order_relaxed);
    sum_ns_.fetch_add(count * duration_ns, std::memory_order_relaxed);
  }

  // Adds the recorded durations to `total`, so that a caller can sum several shards.
  void add_to(DurationHistogram& total) const {
    for (std::size_t i = 0; i < counts_.size(); ++i) {
      const uint64_t in_bucket = counts_[i].load(std::memory_order_relaxed);
      total.counts[i] += in_bucket;
      total.count += in_bucket;
    }
    total.sum_ns += sum_ns_.load(std::memory_order_relaxed);
  }

  DurationHistogram read() const {
    DurationHistogram total;
    add_to(total);
    return total;
  }

 private:
  static constexpr uint64_t kFirstBoundNs = 10'000;

  std::array<std::atomic<uint64_t>, DurationHistogram::kBuckets> counts_{};
  std::atomic<uint64_t> sum_ns_{0};
};

}  // namespace kvhost::engine
