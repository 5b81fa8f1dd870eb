// The buckets of the duration histograms that the engine and the store export.
#include "kvhost/engine/shared_histogram.hpp"

#include <catch2/catch.hpp>

TEST_CASE("a duration is counted in the first bucket whose bound it does not exceed") {
  using kvhost::engine::DurationHistogram;
  kvhost::engine::SharedHistogram histogram;
  histogram.record(0);
  uint64_t sum_ns = 0;
  for (int i = 0; i < DurationHistogram::kBuckets; ++i) {
    const uint64_t bound_ns = uint64_t{10'000} << i;
    histogram.record(bound_ns);
    histogram.record(bound_ns + 1);
    sum_ns += 2 * bound_ns + 1;
  }
  DurationHistogram total = histogram.read();
  for (int i = 0; i + 1 < DurationHistogram::kBuckets; ++i) CHECK(total.counts[i] == 2);
  CHECK(total.counts.back() == 3);
  CHECK(total.sum_ns == sum_ns);
  histogram.add_to(total);
  CHECK(total.count == 2 * (uint64_t{2} * DurationHistogram::kBuckets + 1));
}
