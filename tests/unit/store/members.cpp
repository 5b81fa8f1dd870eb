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
  REQUIRE(members.reachable_level(/*is_leader=*/true) == kLastAutomaticLevel);
  members.set_level(kLastAutomaticLevel);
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
  members.set_level(kLastAutomaticLevel);
  CHECK(members.is_level_settled(boot_ms()));
}

TEST_CASE("members: a level above 7 needs a member that wants it, and the support of all") {
  GuardedClock clock(std::chrono::minutes(1));
  const auto report_of = [&](NodeLevels levels) {
    return Members(clock, {1, 1, 1}, levels).report();
  };
  const auto reachable = [&](NodeLevels own, NodeLevels first, NodeLevels second) {
    Members members(clock, {1, 1, 1}, own);
    members.set_others({"first", "second"});
    REQUIRE(members.take_report("first", report_of(first)).is_ok());
    REQUIRE(members.take_report("second", report_of(second)).is_ok());
    REQUIRE(members.take_report("not a member", report_of({9, 9})).is_ok());
    CHECK(members.reachable_level(/*is_leader=*/false) == 1);
    return members.reachable_level(/*is_leader=*/true);
  };
  CHECK(report_of({9, 7}).find("wanted_level") == std::string::npos);
  CHECK(reachable({9, 7}, {9, 7}, {9, 7}) == 7);
  CHECK(reachable({9, 8}, {9, 7}, {9, 7}) == 8);
  CHECK(reachable({9, 7}, {9, 7}, {9, 8}) == 8);
  CHECK(reachable({9, 8}, {9, 9}, {9, 7}) == 9);
  CHECK(reachable({9, 8}, {9, 8}, {7, 7}) == 7);
  CHECK(reachable({9, 8}, {9, 8}, {6, 7}) == 6);
  CHECK(reachable({9, 9}, {9, 9}, {8, 7}) == 7);
  CHECK(reachable({9, 9}, {9, 8}, {8, 7}) == 8);
  CHECK(reachable({7, 7}, {9, 8}, {9, 8}) == 7);
}

TEST_CASE("members: a node that is alone rises only to the level that it wants") {
  GuardedClock clock(std::chrono::minutes(1));
  const uint64_t wanted = GENERATE(7, 8);
  Members members(clock, {1, 1, 1}, {9, wanted});
  members.assume_alone(true);
  CHECK(members.reachable_level(/*is_leader=*/true) == wanted);
  members.set_level(wanted);
  CHECK(members.is_level_settled(boot_ms()));
}

}  // namespace kvhost::host::testing
