// Only copies on disk count towards a write quorum.
#include <catch2/catch.hpp>
#include <cstddef>
#include <optional>
#include <string>

#include "unit/leader_follower/story_cluster.hpp"

using namespace kvhost::leader_follower;
using namespace kvhost::leader_follower::testing;

TEST_CASE("story: a write that only one disk has is not committed, applied or acknowledged") {
  const std::size_t synced = GENERATE(0U, 1U, 2U);
  CAPTURE(synced);
  Cluster cluster;
  for (std::size_t i = 0; i < 3; ++i) cluster.node(i).is_disk_stalled = i != synced;
  const Replica& leader = *cluster.node(0).replica;
  const auto last_before = leader.log().last_index();
  std::optional<bool> is_acknowledged;
  cluster.simulation.put(
      cluster.node(0), "k", "v",
      [&](const kvhost::Status& status, const std::string&) { is_acknowledged = status.is_ok(); });
  cluster.simulation.run_for(300 * kMillisecond);
  CHECK(leader.commit_index() <= last_before);
  CHECK_FALSE(is_acknowledged.has_value());
  for (SimNode& node : cluster.simulation.nodes()) {
    CHECK_FALSE(node.data.values.contains("k"));
    node.is_disk_stalled = false;
  }
  cluster.simulation.run_for(300 * kMillisecond);
  CHECK(is_acknowledged == true);
  CHECK(cluster.simulation.problem().empty());
}
