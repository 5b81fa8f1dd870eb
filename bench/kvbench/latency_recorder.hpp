// Latencies in buckets of 1/16 of a power of two (so within 6.25 %), and operations per 100 ms.
//
// Threads:   one each; merge() after they ended.
#pragma once

#include <cstdint>
#include <vector>

#include "support/latency_histogram.hpp"

namespace kvbench {

class LatencyRecorder {
 public:
  static constexpr uint64_t kWindowNs = 100'000'000;

  // `at_ns`: when it ended, since the run began.
  void record(uint64_t at_ns, uint64_t duration_ns) {
    record_latency(duration_ns);
    count_window(at_ns, 1);
  }
  // A latency of what counts as no operation.
  void record_latency(uint64_t duration_ns) { latencies_.record(duration_ns); }
  // For operations that are not timed one by one.
  void count_window(uint64_t at_ns, uint64_t operations) {
    const std::size_t window = at_ns / kWindowNs;
    if (window >= windows_.size()) windows_.resize(window + 1);
    windows_[window] += operations;
  }
  void merge(const LatencyRecorder& other) {
    latencies_.merge(other.latencies_);
    if (other.windows_.size() > windows_.size()) windows_.resize(other.windows_.size());
    for (std::size_t i = 0; i < other.windows_.size(); ++i) windows_[i] += other.windows_[i];
  }

  double percentile_us(double fraction) const { return latencies_.percentile_us(fraction); }
  double max_us() const { return latencies_.max_us(); }
  const std::vector<uint64_t>& windows() const { return windows_; }

 private:
  kvhost::support::LatencyHistogram latencies_;
  std::vector<uint64_t> windows_;
};

}  // namespace kvbench
