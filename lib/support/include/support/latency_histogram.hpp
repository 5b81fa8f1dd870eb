// Latencies for load generators. Each power of two has 16 buckets, so a percentile is at most
// 6.25 % too high.
//
// Threads:   one. Give each thread its own histogram and merge them at the end.
#pragma once

#include <algorithm>
#include <array>
#include <bit>
#include <cstddef>
#include <cstdint>
#include <numeric>

namespace kvhost::support {

class LatencyHistogram {
 public:
  void record(uint64_t duration_ns) {
    ++buckets_[bucket(duration_ns)];
    max_ns_ = std::max(max_ns_, duration_ns);
  }
  void merge(const LatencyHistogram& other) {
    for (std::size_t i = 0; i < buckets_.size(); ++i) buckets_[i] += other.buckets_[i];
    max_ns_ = std::max(max_ns_, other.max_ns_);
  }

  uint64_t count() const { return std::accumulate(buckets_.begin(), buckets_.end(), uint64_t{0}); }
  double max_us() const { return static_cast<double>(max_ns_) / 1e3; }
  // Returns the upper bound of the bucket that holds the percentile, or 0 if nothing was recorded.
  double percentile_us(double fraction) const {
    const auto rank = static_cast<uint64_t>(fraction * static_cast<double>(count()));
    uint64_t seen = 0;
    for (std::size_t i = 0; i < buckets_.size(); ++i) {
      seen += buckets_[i];
      if (seen > rank) return std::min(upper_ns(i) / 1e3, max_us());
    }
    return max_us();
  }

 private:
  static std::size_t bucket(uint64_t ns) {
    if (ns < 16) return ns;
    const auto shift = static_cast<std::size_t>(std::bit_width(ns)) - 5;
    return (shift + 1) * 16 + ((ns >> shift) & 15);
  }
  static double upper_ns(std::size_t index) {
    if (index < 16) return static_cast<double>(index);
    const std::size_t shift = index / 16 - 1;
    return static_cast<double>((uint64_t{16} + index % 16 + 1) << shift);
  }

  std::array<uint64_t, std::size_t{61} * 16> buckets_{};
  uint64_t max_ns_ = 0;
};

}  // namespace kvhost::support
