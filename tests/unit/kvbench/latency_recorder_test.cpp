// Latencies together with the throughput of each 100 ms.
#include "latency_recorder.hpp"

#include <catch2/catch.hpp>

namespace kvbench {
namespace {

TEST_CASE("latencies: none is zero") {
  const LatencyRecorder recorder;
  CHECK(recorder.percentile_us(0.5) == 0);
  CHECK(recorder.max_us() == 0);
  CHECK(recorder.windows().empty());
}

TEST_CASE("latencies: two recorders merged are one that saw both") {
  LatencyRecorder one, other, both;
  for (uint64_t i = 1; i <= 200; ++i) {
    auto& half = i % 3 == 0 ? one : other;
    half.record(i * 10'000'000, i * i * 1000);
    both.record(i * 10'000'000, i * i * 1000);
  }
  one.merge(other);
  CHECK(one.windows() == both.windows());
  CHECK(one.max_us() == both.max_us());
  for (const double fraction : {0.1, 0.5, 0.9, 0.99}) {
    CHECK(one.percentile_us(fraction) == both.percentile_us(fraction));
  }
}

TEST_CASE("latencies: what is no operation is in no window of throughput") {
  LatencyRecorder recorder;
  recorder.record(50'000'000, 1000);
  recorder.record(250'000'000, 1000);
  recorder.record_latency(5'000'000);
  CHECK(recorder.windows() == std::vector<uint64_t>{1, 0, 1});
  CHECK(recorder.max_us() == 5000);
}

}  // namespace
}  // namespace kvbench
