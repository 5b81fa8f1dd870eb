// The feature gate: what may be proposed, and who may join.
#include "replica/members.hpp"

#include <catch2/catch.hpp>

#include "kvhost/engine/write_batch.hpp"

namespace kvhost::host::testing {

TEST_CASE("members: a new format waits for every member, and then keeps old nodes out") {
  GuardedClock clock(std::chrono::minutes(1));
  Members members(clock, {1 << 10, 1 << 20, 1 << 24});
  engine::WriteBatch batch;
  batch.put(0, "key", "value");
  std::string newer(batch.bytes());
  newer[0] = 3;

  members.set_others({"new", "old"});
  REQUIRE(members.take_report("new", members.report()).is_ok());
  CHECK(members.reachable_level(/*is_leader=*/true) == 1);
  REQUIRE(members.take_report("old", "").is_ok());
  CHECK(members.reachable_level(/*is_leader=*/true) == 1);
  CHECK(members.admit(batch.bytes()).is_ok());
  CHECK(members.admit(newer).code() == StatusCode::NOT_SUPPORTED);

  REQUIRE(members.take_report("old", members.report()).is_ok());
  CHECK(members.reachable_level(/*is_leader=*/false) == 1);
  REQUIRE(members.reachable_level(/*is_leader=*/true) == kFeatureLevel);
  members.set_level(kFeatureLevel);
  CHECK(members.admit(newer).is_ok());
  CHECK(members.take_report("old", "").code() == StatusCode::FORMAT_UNSUPPORTED);
  CHECK(members.take_report("new", "{}").code() == StatusCode::PROTOCOL_ERROR);
}

TEST_CASE("members: the level is settled once it has risen, or a member prevents the rise") {
  GuardedClock clock(std::chrono::minutes(1));
  Members members(clock, {1 << 10, 1 << 20, 1 << 24});
  const int64_t earlier_ms = boot_ms() - 1;
  const int64_t long_ago_ms = earlier_ms - 10'000;
  CHECK_FALSE(members.is_level_settled(earlier_ms));
  members.set_others({"new", "other"});
  REQUIRE(members.take_report("new", members.report()).is_ok());
  CHECK_FALSE(members.is_level_settled(earlier_ms));
  CHECK(members.is_level_settled(long_ago_ms));

  REQUIRE(members.take_report("other", "").is_ok());
  CHECK(members.is_level_settled(earlier_ms));
  // The member may have been upgraded since its last report.
  CHECK_FALSE(members.is_level_settled(boot_ms()));

  REQUIRE(members.take_report("other", members.report()).is_ok());
  CHECK_FALSE(members.is_level_settled(long_ago_ms));
  members.set_level(kFeatureLevel);
  CHECK(members.is_level_settled(boot_ms()));
}

}  // namespace kvhost::host::testing
