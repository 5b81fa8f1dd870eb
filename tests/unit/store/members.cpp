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

}  // namespace kvhost::host::testing
