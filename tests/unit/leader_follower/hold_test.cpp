// Requests that wait for a leader.
#include <catch2/catch.hpp>

#include "unit/leader_follower/story_cluster.hpp"

using namespace kvhost::leader_follower;
using namespace kvhost::leader_follower::testing;

TEST_CASE("hold: a write without a leader is refused before its caller gives up") {
  Cluster cluster({}, [](ReplicaSettings& settings) { settings.hold_limit = kSecond; });
  cluster.simulation.crash(cluster.node(0));
  cluster.simulation.run_for(2 * kSecond);
  Replica& follower = *cluster.node(1).replica;
  const Nanos now = cluster.simulation.now();
  Actions out;
  follower.propose({0, 77}, now + kSecond, {draft_payload("k=v")}, now, out);
  follower.tick(now + 500 * kMillisecond, out);
  CHECK(out.answers.empty());
  follower.tick(now + 800 * kMillisecond, out);
  REQUIRE(out.answers.size() == 1);
  CHECK(out.answers[0].status.code() == kvhost::StatusCode::NO_QUORUM);
}
