// How far a replica cuts its log during an erasure.
#include "unit/leader_follower/story_cluster.hpp"

namespace kvhost::leader_follower::testing {
namespace {

TEST_CASE("erasure: a follower delays the cut of an entry by five to ten seconds") {
  ErasureGrace grace;
  CHECK(grace.cut(100, 90, kSecond) == 90);
  CHECK(grace.cut(120, 95, 5 * kSecond) == 95);
  CHECK(grace.cut(130, 96, 6 * kSecond) == 100);
  CHECK(grace.cut(140, 97, 11 * kSecond) == 130);
  CHECK(grace.cut(140, 200, 12 * kSecond) == 140);
}

TEST_CASE("erasure: the leader cuts past a follower that is down, which then gets a checkpoint") {
  Cluster cluster({.has_faults = false}, [](ReplicaSettings& settings) {
    settings.retain_min_bytes = settings.retain_max_bytes = 1 << 20;
  });
  Simulation& simulation = cluster.simulation;
  simulation.crash(cluster.node(2));
  REQUIRE(cluster.put(0, "key", "old").status.is_ok());
  simulation.run_for(2 * kSecond);
  Replica& leader = *cluster.node(0).replica;
  const uint64_t last = leader.log().last_index();
  const uint64_t checkpoints = simulation.counts().checkpoints;
  REQUIRE(leader.log().base().index < last);
  cluster.node(0).disk.flushed = cluster.node(0).data;
  leader.state_durable(last);
  leader.set_erasing(true);
  REQUIRE(simulation.run_until([&] { return leader.log().base().index == last; }, 4 * kSecond));
  REQUIRE(cluster.put(0, "key", "new").status.is_ok());
  CHECK(simulation.counts().checkpoints == checkpoints);
  simulation.start(cluster.node(2));
  REQUIRE(
      simulation.run_until([&] { return cluster.node(2).data.applied.index > last; }, 5 * kSecond));
  CHECK(simulation.counts().checkpoints > checkpoints);
  CHECK(simulation.problem().empty());
}

}  // namespace
}  // namespace kvhost::leader_follower::testing
