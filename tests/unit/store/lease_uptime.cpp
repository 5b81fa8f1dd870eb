// The record of the time by which leases age.
#include <algorithm>
#include <catch2/catch.hpp>
#include <string>

#include "kvhost/base64.hpp"
#include "lease/uptime.hpp"
#include "support/golden_file.hpp"

namespace kvhost::host {

TEST_CASE("leases: the uptime has its format, and a malformed record has none") {
  Uptime uptime;
  uptime.add(1'000, 2'000);
  uptime.add(1'500, 3'000);
  uptime.add(5'000, 6'000);
  const std::string record = uptime.encode();
  const std::string text = encode_base64url(record) + "\n";
  CHECK(kvhost::testing::golden_text("tests/data/fixtures/lease-uptime-1.txt", text) == text);
  CHECK(Uptime::decode(record).between(1'200, 5'100) == 1'900);
  for (std::size_t size = 0; size < record.size(); ++size) {
    CHECK(Uptime::decode(record.substr(0, size)).end_ms() == 0);
  }
  CHECK(Uptime::decode("\2" + record.substr(1)).end_ms() == 0);
}

TEST_CASE("leases: the uptime stays small through many interruptions, and never counts too much") {
  constexpr uint64_t kSpans = 2'000;
  Uptime uptime;
  for (uint64_t i = 0; i < kSpans; ++i) uptime.add(i * 30, i * 30 + 10);
  CHECK(uptime.encode().size() == 5 + 16 * Uptime::kMostSpans);
  CHECK(uptime.between(0, UINT64_MAX) == kSpans * 10);
  for (uint64_t age = 1; age <= kSpans; ++age) {
    const uint64_t counted = uptime.between((kSpans - age) * 30, UINT64_MAX);
    REQUIRE(counted <= age * 10);
    REQUIRE(counted >= std::min<uint64_t>(age, Uptime::kMostSpans / 2) * 10);
    REQUIRE(counted + kSpans >= age * 10);
  }
}

}  // namespace kvhost::host
