// Stories of who leads while others come, go or ask.
#include <catch2/catch.hpp>
#include <memory>
#include <optional>

#include "unit/leader_follower/story_cluster.hpp"

using namespace kvhost::leader_follower;
using namespace kvhost::leader_follower::testing;
using kvhost::Status;
using kvhost::StatusCode;

TEST_CASE("office: a promotion that takes its time is not undone by the last leader") {
  SimOptions options;
  options.write_quorum = 1;  // so a promotion needs every node's grant
  Cluster cluster(options);
  cluster.simulation.block(1, 2, true);
  cluster.simulation.block(2, 1, true);
  cluster.simulation.promote(cluster.node(1));
  // Twice as long as the last leader waits for somebody whom it hears nothing of.
  cluster.simulation.run_for(600 * kMillisecond);
  CHECK(cluster.node(1).replica->role() == Role::kCandidate);
  cluster.simulation.block(1, 2, false);
  cluster.simulation.block(2, 1, false);
  CHECK(cluster.simulation.run_until([&] { return cluster.node(1).replica->is_serving(); },
                                     350 * kMillisecond));
  CHECK(cluster.put(0, "k", "v").status.is_ok());
  CHECK(cluster.node(1).replica->is_serving());
}

TEST_CASE("office: a cluster whose first leader is killed when some have joined is formed") {
  SimOptions options;
  options.write_quorum = 1;
  Simulation simulation(options);
  simulation.start_all();
  auto& nodes = simulation.nodes();
  REQUIRE(
      simulation.run_until([&] { return nodes[0].replica->role() == Role::kLeader; }, 5 * kSecond));
  simulation.block(0, 2, true);
  simulation.block(2, 0, true);
  REQUIRE(simulation.run_until(
      [&] {
        const auto second = nodes[0].replica->peers().find(nodes[1].key);
        return second != nodes[0].replica->peers().end() && second->second.is_usable;
      },
      5 * kSecond));
  REQUIRE(nodes[2].replica->is_fresh());
  simulation.crash(nodes[0]);
  simulation.start(nodes[0]);
  simulation.block(0, 2, false);
  simulation.block(2, 0, false);
  CHECK(simulation.run_until(
      [&] { return simulation.serving() != nullptr && !nodes[2].replica->is_fresh(); },
      10 * kSecond));
  CHECK(simulation.problem() == "");
}

namespace {

// Five nodes, of which the first formed the cluster and then lost the two that have joined; these
// follow the second by its grant. The other two are linked with the first, and have not joined.
struct HalfFormed {
  Simulation simulation{[] {
    SimOptions options;
    options.nodes = 5;
    return options;
  }()};
  std::vector<SimNode>& nodes = simulation.nodes();

  explicit HalfFormed(bool is_second_heard) {
    simulation.set_settings(
        [](ReplicaSettings& settings) { settings.promotion_timeout = 10 * kSecond; });
    for (const std::size_t slow : {2, 3, 4}) simulation.hold_copies(slow, true);
    simulation.start_all();
    REQUIRE(simulation.run_until(
        [&] { return nodes[1].replica->leader() == nodes[0].key && !nodes[1].replica->is_fresh(); },
        5 * kSecond));
    // The third is about to have joined when the second is promoted.
    simulation.hold_copies(2, false);
    REQUIRE(simulation.run_until([&] { return nodes[2].installing.has_value(); }, 5 * kSecond));
    cut(0, 2, true);
    for (const std::size_t other : {3, 4}) simulation.block(1, other, !is_second_heard);
    simulation.promote(nodes[1]);
    REQUIRE(simulation.run_until(
        [&] { return nodes[0].replica->state().promised.node == nodes[1].key; }, kSecond));
    simulation.run_for(5 * kMillisecond);
    cut(0, 1, true);
    REQUIRE(
        simulation.run_until([&] { return nodes[1].replica->role() == Role::kLeader; }, kSecond));
    // Long enough for the first to resume its office.
    simulation.run_for(2 * kSecond);
  }
  void cut(std::size_t a, std::size_t b, bool is_cut) {
    simulation.block(a, b, is_cut);
    simulation.block(b, a, is_cut);
  }
  // The first is cut off, and the others may join the second.
  void leave_to_second() {
    for (const std::size_t other : {3, 4}) {
      cut(0, other, true);
      simulation.block(1, other, false);
      simulation.hold_copies(other, false);
    }
  }
  void heal() {
    for (std::size_t other = 1; other < nodes.size(); ++other) cut(0, other, false);
  }
};

}  // namespace

TEST_CASE("office: nodes that have not joined yet know of the first leader's successor") {
  HalfFormed cluster(true);
  auto& [simulation, nodes] = cluster;
  CHECK(nodes[0].replica->role() != Role::kLeader);
  cluster.leave_to_second();
  REQUIRE(simulation.run_until([&] { return nodes[1].replica->is_serving(); }, 5 * kSecond));
  for (int i = 0; i < 20; ++i) {
    REQUIRE(simulation.put_and_wait(nodes[1], "k" + std::to_string(i), "v"));
  }
  cluster.heal();
  REQUIRE(simulation.run_until([&] { return nodes[0].data.values.contains("k19"); }, 5 * kSecond));
  CHECK(simulation.put_and_wait(nodes[0], "last", "v"));
  CHECK(nodes[1].data.values.contains("k0"));
  CHECK(simulation.problem() == "");
}

TEST_CASE("office: nodes that have not joined yet keep what they promised the first leader") {
  HalfFormed cluster(false);
  auto& [simulation, nodes] = cluster;
  REQUIRE(nodes[0].replica->role() == Role::kLeader);
  cluster.leave_to_second();
  // With them the second would have its write quorum, and the first knows nothing of that.
  for (const std::size_t restarted : {3, 4}) {
    simulation.crash(nodes[restarted]);
    simulation.start(nodes[restarted]);
  }
  CHECK_FALSE(simulation.put_and_wait(nodes[1], "k", "v"));
  simulation.run_for(3 * kSecond);
  CHECK_FALSE(nodes[1].replica->is_serving());
  cluster.heal();
  REQUIRE(simulation.run_until([&] { return simulation.serving() != nullptr; }, 20 * kSecond));
  for (auto& node : nodes) CHECK(simulation.put_and_wait(node, node.id, "v"));
  CHECK(simulation.problem() == "");
}

TEST_CASE("office: who lacks what a follower has committed does not go on leading") {
  Cluster cluster;
  Replica& leader = *cluster.node(0).replica;
  AppendReply reply;
  reply.epoch = reply.promised = reply.accepted = leader.epoch();
  reply.is_accepted = true;
  reply.match = leader.log().last_index() + 10;
  cluster.simulation.feed(cluster.node(0), [&](Replica& replica, Actions& out) {
    replica.receive(cluster.node(1).key, reply, cluster.simulation.now(), out);
  });
  CHECK(cluster.simulation.problem().find("histories have diverged") != std::string::npos);
}

TEST_CASE("office: a promotion that cannot succeed deposes the leader once") {
  SimOptions options;
  options.nodes = 5;
  Cluster cluster(options,
                  [](ReplicaSettings& settings) { settings.promotion_timeout = 10 * kSecond; });
  for (const std::size_t other : {0, 2, 3}) {
    cluster.simulation.block(4, other, true);
    cluster.simulation.block(other, 4, true);
  }
  cluster.simulation.promote(cluster.node(4));
  cluster.simulation.run_for(2 * kSecond);
  REQUIRE(cluster.node(0).replica->is_serving());
  const Epoch steady = cluster.node(0).replica->epoch();
  cluster.simulation.run_for(4 * kSecond);
  CHECK(cluster.node(0).replica->is_serving());
  CHECK(cluster.node(0).replica->epoch() == steady);
}

TEST_CASE("office: a request that a deposed leader gets goes to the next one") {
  Cluster cluster;
  cluster.simulation.block(1, 2, true);
  REQUIRE(cluster.promote(1));
  // The third node has not heard of it.
  const auto outcome = std::make_shared<std::optional<Status>>();
  cluster.simulation.put(
      cluster.node(2), "k", "v",
      [outcome](const Status& status, const std::string&) { *outcome = status; });
  cluster.simulation.run_for(50 * kMillisecond);
  CHECK_FALSE(outcome->has_value());
  cluster.simulation.block(1, 2, false);
  REQUIRE(cluster.simulation.run_until([&] { return outcome->has_value(); }, 2 * kSecond));
  CHECK((*outcome)->to_string() == "ok");
}

TEST_CASE("office: nobody is promoted while a checkpoint takes the place of its data") {
  ReplicaSettings settings;
  settings.node_id = "node1";
  for (const char* const id : {"node1", "node2"}) settings.members.insert({id, "10.0.0.1:1"});
  Recovered recovered;
  recovered.state.identity = 1;
  recovered.state.incarnation = 5;
  recovered.state.base = {{{1, node_key("node2")}, 1}, settings.members, 0};
  recovered.applied = 1;
  Replica replica(settings, recovered);
  CheckpointOffer offer;
  offer.epoch = {2, node_key("node2")};
  offer.incarnation = 5;
  offer.position = {offer.epoch, 100};
  offer.members = settings.members;
  Actions out;
  replica.begin_install(offer, out);
  for (const bool is_forced : {false, true}) {
    replica.promote({0, 1}, is_forced, kSecond, out);
    REQUIRE_FALSE(out.answers.empty());
    CHECK(out.answers.back().status.code() == StatusCode::CONFLICT);
    CHECK(replica.role() == Role::kFollower);
    out.answers.clear();
  }
  replica.finish_install(kSecond, out);
  CHECK(replica.state().incarnation == 5);
  CHECK(replica.log().base().index == 100);
}
