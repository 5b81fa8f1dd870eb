// Clusters that form from identical states. The last node is the leader of the base.
#include "protocol/common_base.hpp"

#include <catch2/catch.hpp>

#include "unit/leader_follower/story_cluster.hpp"

namespace kvhost::leader_follower::testing {

TEST_CASE("common base: a quorum serves without a promotion, and a late member reads the log") {
  Simulation simulation({.has_common_base = true});
  auto& nodes = simulation.nodes();
  simulation.start_all();
  simulation.crash(nodes[0]);
  REQUIRE(simulation.put_and_wait(nodes[1], "k", "v"));
  CHECK(simulation.serving() == &nodes[2]);
  CHECK(nodes[2].replica->counters().promotions == 0);
  simulation.start(nodes[0]);
  CHECK(simulation.run_until([&] { return nodes[0].data.digest() == "k=v;old=base;"; }, kSecond));
  CHECK(simulation.counts().checkpoints == 0);
}

TEST_CASE("common base: a leader that restarts never uses its first epoch again") {
  Simulation simulation({.has_common_base = true});
  SimNode& leader = simulation.nodes()[2];
  simulation.start_all();
  simulation.crash(leader);
  simulation.start(leader);
  REQUIRE(simulation.run_until([&] { return simulation.serving() == &leader; }, kSecond));
  CHECK(leader.replica->epoch().counter == 2);
}

TEST_CASE("common base: the leader's write quorum holds from the first write") {
  Simulation simulation({.has_common_base = true});
  simulation.set_settings([](ReplicaSettings& settings) {
    settings.members.chosen_write_quorum = settings.node_id == "node3" ? 3 : 1;
  });
  auto& nodes = simulation.nodes();
  simulation.start_all();
  simulation.crash(nodes[0]);
  CHECK_FALSE(simulation.put_and_wait(nodes[2], "k", "v"));
  simulation.start(nodes[0]);
  CHECK(simulation.put_and_wait(nodes[2], "k", "v"));
  CHECK(nodes[0].replica->members().write_quorum() == 3);
}

TEST_CASE("common base: a late leader gets no quorum from a member that has lost its disk") {
  Simulation simulation({.has_common_base = true});
  auto& nodes = simulation.nodes();
  simulation.start_all();
  simulation.crash(nodes[2]);
  simulation.promote(nodes[0]);
  REQUIRE(simulation.put_and_wait(nodes[0], "k", "v"));
  simulation.crash(nodes[0]);
  simulation.wipe(nodes[1]);
  simulation.start(nodes[1]);
  simulation.start(nodes[2]);
  CHECK_FALSE(simulation.run_until([&] { return simulation.serving() != nullptr; }, 5 * kSecond));
  CHECK(simulation.problem().empty());
}

TEST_CASE("common base: a replaced member gets the data in a checkpoint") {
  Cluster cluster({.has_common_base = true});
  Simulation& simulation = cluster.simulation;
  SimNode& lost = cluster.node(1);
  REQUIRE(cluster.promote(0));
  simulation.wipe(lost);
  REQUIRE(cluster.command([&](Replica& replica, Actions& out) {
    replica.remove_member({0, 1}, lost.key, simulation.now(), out);
  }));
  simulation.start(lost);
  REQUIRE(cluster.command([&](Replica& replica, Actions& out) {
    replica.add_member({0, 2}, {lost.id, "10.0.0.2:1"}, simulation.now(), out);
  }));
  CHECK(lost.data.digest() == "old=base;");
}

TEST_CASE("common base: an unlisted member and another cluster's journal are refused") {
  ReplicaSettings settings;
  settings.node_id = "a";
  settings.members.insert({"a", "a:1"});
  Recovered recovered;
  CHECK(adopt_base(7, "a", {"a", "b"}, settings, recovered).code() == StatusCode::CONFIG_ERROR);
  CHECK(recovered.state.incarnation == 0);
  REQUIRE(adopt_base(7, "a", {"a"}, settings, recovered));
  CHECK(adopt_base(8, "a", {"a"}, settings, recovered).code() == StatusCode::CONFLICT);
}

}  // namespace kvhost::leader_follower::testing
