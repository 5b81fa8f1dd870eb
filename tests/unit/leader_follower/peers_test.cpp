// What a node believes about its peers after commits, restarts and interrupted changes.
#include <catch2/catch.hpp>
#include <variant>

#include "unit/leader_follower/story_cluster.hpp"

namespace kvhost::leader_follower::testing {

TEST_CASE("peers: an ordinary commit does not report a membership change") {
  Cluster cluster;
  REQUIRE(cluster.put(0, "k", "first").status.is_ok());
  const uint64_t before = cluster.simulation.counts().membership_reports;
  for (int i = 0; i < 10; ++i) REQUIRE(cluster.put(0, "k", "v").status.is_ok());
  CHECK(cluster.simulation.counts().membership_reports == before);
}

TEST_CASE("peers: a peer is usable only while it is connected and its identity is durable") {
  const bool reconnects = GENERATE(false, true);
  Cluster cluster;
  const NodeKey key = node_key("node3");
  const auto peer = [&] { return cluster.node(0).replica->peers().at(key); };
  PeerHello hello = peer().hello;
  ++hello.identity;
  cluster.simulation.feed(cluster.node(0), [&](Replica& replica, Actions& out) {
    replica.peer_up(hello, cluster.simulation.now(), out);
    replica.peer_down(key, cluster.simulation.now(), out);
    if (reconnects) replica.peer_up(hello, cluster.simulation.now(), out);
  });
  CHECK_FALSE(peer().is_usable);
  cluster.simulation.run_for(20 * kMillisecond);
  CHECK(peer().is_usable == reconnects);
}

TEST_CASE("peers: a restarted leader does not reuse the numbers of its read rounds") {
  Cluster cluster;
  const auto first_round = [&] {
    uint64_t round = 0;
    cluster.simulation.feed(cluster.node(0), [&](Replica& replica, Actions& out) {
      const Nanos now = cluster.simulation.now();
      replica.read({0, 1}, KVH_READ_LINEARIZABLE, now + kSecond, now, out);
      replica.settle(now, out);
      for (const Send& send : out.sends) {
        if (const auto* ask = std::get_if<PositionAsk>(&send.message)) round = ask->round;
      }
    });
    REQUIRE(round != 0);
    return round;
  };
  const uint64_t before = first_round();
  cluster.simulation.crash(cluster.node(0));
  cluster.simulation.start(cluster.node(0));
  REQUIRE(cluster.simulation.run_until([&] { return cluster.simulation.serving() != nullptr; },
                                       10 * kSecond));
  CHECK(first_round() != before);
}

TEST_CASE("peers: a node is not welcome after its addition was lost with the leadership") {
  Cluster cluster;
  cluster.simulation.add_node("node4");
  cluster.simulation.start(cluster.node(3));
  cluster.simulation.feed(cluster.node(0), [&](Replica& replica, Actions& out) {
    replica.add_member({0, 1}, {"node4", "10.0.0.4:1"}, cluster.simulation.now(), out);
  });
  cluster.cut_off(0, true);
  cluster.simulation.block(0, 3, false);
  cluster.simulation.block(3, 0, false);
  const auto has_members = [&](std::size_t count) {
    return cluster.simulation.run_until(
        [&] { return cluster.node(0).replica->members().count() == count; }, 5 * kSecond);
  };
  REQUIRE(has_members(4));
  REQUIRE(cluster.promote(1));
  cluster.cut_off(0, false);
  REQUIRE(has_members(3));
  CHECK_FALSE(cluster.node(0).replica->peers().at(node_key("node4")).is_learner);
}

}  // namespace kvhost::leader_follower::testing
