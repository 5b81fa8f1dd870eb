// What a leader-follower cluster promises while it is whole, loses nodes and gets them back.
#include <catch2/catch.hpp>

#include "support/process_cluster.hpp"

using namespace kvhost::testing;
using Catch::Matchers::Contains;

TEST_CASE("cluster: a restarted leader resumes by itself") {
  ProcessCluster cluster(Strategy::kLeaderFollower, 3);
  cluster.start_all();
  cluster.put("node2", "k", "before");
  cluster.kill("node1");
  cluster.start("node1");
  CHECK(cluster.get("node2", "k") == "before");
  cluster.put("node3", "k", "after");
  CHECK(member_of(cluster.status("node1"), "role") == "leader");
}

TEST_CASE("cluster: the first node alone keeps what it acknowledged, however often it is killed") {
  ProcessCluster cluster(Strategy::kLeaderFollower, 1);
  for (int life = 0; life < 4; ++life) {
    cluster.start("node1");
    for (int i = 0; i < life; ++i) CHECK(cluster.get("node1", "life" + std::to_string(i)) == "v");
    cluster.put("node1", "life" + std::to_string(life), "v");
    cluster.kill("node1");
  }
}

TEST_CASE("cluster: the last one is promoted by force") {
  ProcessCluster cluster(Strategy::kLeaderFollower, 3);
  cluster.start_all();
  cluster.put("node1", "k", "v");
  CHECK(cluster.get("node2", "k") == "v");
  cluster.kill("node1");
  cluster.kill("node3");
  CHECK_THAT(cluster.command("node2", "promote", R"({"node":"node2","force":true})"),
             Contains("writes that had not reached this node are lost"));
  cluster.wipe("node3");
  cluster.start("node3");
  CHECK(cluster.takes_writes("node2"));
  CHECK(cluster.get("node3", "k") == "v");
  // A node of the old life is told so.
  cluster.start("node1");
  CHECK(cluster.logs("node1", "different clusters with the same cluster_id"));
}

TEST_CASE("cluster: the first two-node example, by a quorum of both") {
  ProcessCluster cluster(Strategy::kLeaderFollower, 2, "write_quorum = 2\n");
  cluster.start_all();
  cluster.put("node1", "k", "v");
  CHECK(cluster.get("node2", "k") == "v");
  cluster.kill("node1");
  CHECK_THAT(cluster.command("node2", "promote", R"({"node":"node2"})"), !Contains("k\":"));
  cluster.start("node1");
  CHECK(cluster.takes_writes("node2"));
  CHECK(cluster.get("node1", "k") == "v");
}
