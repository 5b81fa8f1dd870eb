// What a leader-follower cluster tells its operator.
#include <catch2/catch.hpp>

#include "support/process_cluster.hpp"

using namespace kvhost::testing;
using Catch::Matchers::Contains;

TEST_CASE("cluster: a learner is refused, not made a member that counts") {
  ProcessCluster cluster(Strategy::kLeaderFollower, 1);
  cluster.start_all();
  cluster.start(cluster.add_node());
  const std::string node =
      R"({"id":"node2","learner":true,"address":")" + cluster.peer_address("node2") + "\"}";
  CHECK_THAT(cluster.command("node1", "add", node), Contains("without --learner"));
  CHECK(member_of(cluster.status("node1"), "write_quorum") == "1");
}

TEST_CASE("cluster: an unreachable peer is named, and failed quorums are counted") {
  ProcessCluster cluster(Strategy::kLeaderFollower, 2);
  cluster.start_all();
  const std::string before = member_of(cluster.status("node1"), "quorum_failures");
  cluster.kill("node2");
  CHECK(cluster.logs("node1", "cannot reach node2 at " + cluster.peer_address("node2")));
  auto client = cluster.connect("node1");
  REQUIRE(client);
  CHECK(eventually([&] {
    return !client->put("k", "v") &&
           std::stoull(member_of(cluster.status("node1"), "quorum_failures")) > std::stoull(before);
  }));
}

TEST_CASE("cluster: kvctl finds replicas that differ") {
  // Two clusters of one node stand for them: the same index, other values.
  ProcessCluster one(Strategy::kLeaderFollower, 1);
  ProcessCluster other(Strategy::kLeaderFollower, 1);
  for (ProcessCluster* const cluster : {&one, &other}) {
    cluster->start("node1");
    cluster->put("node1", "k", cluster == &one ? "this" : "that");
  }
  const std::string endpoints = one.tcp_address("node1") + "," + other.tcp_address("node1");
  const auto ended =
      kvhost::host::testing::NodeProcess(one.directory_of("node1"),
                                         {"--endpoint", endpoints, "cluster", "check"}, {}, "kvctl")
          .wait();
  CHECK(ended.exit_code == 5);
  CHECK_THAT(ended.err, Contains("the replicas differ"));
}
