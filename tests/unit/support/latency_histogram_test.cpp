// Percentiles are accurate to 6.25 % at every scale.
#include "support/latency_histogram.hpp"

#include <catch2/catch.hpp>

namespace kvhost::support {
namespace {

TEST_CASE("latencies: a percentile is at most 6.25 % above the latency it stands for") {
  for (const uint64_t ns : {1ULL, 15ULL, 16ULL, 17ULL, 1000ULL, 123'456ULL, 98'765'432ULL,
                            60'000'000'000ULL, 1ULL << 62}) {
    INFO(ns << " ns");
    LatencyHistogram histogram;
    histogram.record(ns);
    // A far larger one, so that the largest, known exactly, does not help.
    histogram.record(UINT64_MAX);
    const double found = histogram.percentile_us(0.25) * 1e3;
    CHECK(found >= static_cast<double>(ns));
    CHECK(found <= static_cast<double>(ns) * 1.0625 + 1e-6);
  }
}

TEST_CASE("latencies: percentiles of a thousand known ones") {
  LatencyHistogram histogram;
  for (uint64_t us = 1; us <= 1000; ++us) histogram.record(us * 1000);
  CHECK(histogram.percentile_us(0.5) == Approx(500).epsilon(0.07));
  CHECK(histogram.percentile_us(0.99) == Approx(990).epsilon(0.07));
  CHECK(histogram.percentile_us(0.5) >= 500);
  CHECK(histogram.percentile_us(0.99) >= 990);
  CHECK(histogram.count() == 1000);
  CHECK(histogram.percentile_us(0.999) == 1000);
  CHECK(histogram.percentile_us(1.0) == 1000);
  CHECK(histogram.max_us() == 1000);
}

}  // namespace
}  // namespace kvhost::support
