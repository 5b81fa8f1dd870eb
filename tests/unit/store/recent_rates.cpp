#include "admin/recent_rates.hpp"

#include <boost/json.hpp>
#include <catch2/catch.hpp>

namespace kvhost::host {

TEST_CASE("recent rates: percentiles cover one interval, and old samples are dropped") {
  constexpr uint64_t kSecondNs = 1'000'000'000;
  const auto counters = std::make_unique<StoreCounters>();
  RecentRates rates;
  const auto sample = [&](uint64_t second) {
    rates.add(RateSample::take(second * kSecondNs, *counters, {}));
  };
  counters->request_done(0, RequestKind::kGet, KVH_OK, kSecondNs, 1000);
  sample(1);
  CHECK_FALSE(rates.is_due(2 * kSecondNs - 1));
  CHECK(rates.is_due(2 * kSecondNs));
  counters->request_done(0, RequestKind::kGet, KVH_KEY_ABSENT, 15'000, 196);
  counters->request_done(0, RequestKind::kScan, KVH_CORRUPTION, 1'000'000, 4);
  sample(3);
  sample(4);

  const boost::json::object page = rates.to_json(5 * kSecondNs);
  CHECK(serialize(page.at("age_ms")) == "[2000,1000]");
  CHECK(serialize(page.at("reads_per_second")) == "[100,0]");
  CHECK(serialize(page.at("failed_per_second")) == "[2,0]");
  CHECK(serialize(page.at("read_p50_us")) == "[15,null]");
  CHECK(serialize(page.at("read_p99_us")) == "[960,null]");
  CHECK(serialize(page.at("write_p50_us")) == "[null,null]");

  for (uint64_t second = 5; second < 1000; ++second) sample(second);
  CHECK(rates.to_json(1000 * kSecondNs).at("age_ms").as_array().size() == 300);
}

}  // namespace kvhost::host
