// What a cluster of three promises while it is whole, restarts and loses nodes.
#include <signal.h>

#include <catch2/catch.hpp>

#include "support/process_cluster.hpp"
#include "system/cluster/both/writer.hpp"

namespace kvhost::testing {

using std::chrono::seconds;

TEST_CASE("raft: all nodes are killed at once, and come back with everything") {
  ProcessCluster cluster(kvhost::testing::Strategy::kRaft, 3);
  cluster.start_all();
  std::vector<std::string> keys;
  {
    Writer writer(cluster, cluster.names(), "key-");
    REQUIRE(eventually([&] { return writer.count() > 200; }));
    for (const auto& name : cluster.names()) cluster.kill(name);
    writer.stop();
    keys = writer.acknowledged();
  }
  cluster.start_all();
  for (const auto& name : cluster.names()) CHECK(holds_all(cluster, name, keys));
  CHECK(cluster.digests_agree());
}

TEST_CASE("raft: a rolling restart loses nothing, and SIGTERM ends each node with 0") {
  ProcessCluster cluster(kvhost::testing::Strategy::kRaft, 3);
  cluster.start_all();
  std::vector<std::string> keys;
  for (const auto& name : cluster.names()) {
    std::vector<std::string> others;
    for (const auto& other : cluster.names()) {
      if (other != name) others.push_back(other);
    }
    Writer writer(cluster, others, name + "-");
    REQUIRE(eventually([&] { return writer.count() > 20; }));
    CHECK(cluster.stop(name) == 0);
    const std::size_t before = writer.count();
    CHECK(eventually([&] { return writer.count() > before + 20; }));
    cluster.start(name);
    REQUIRE(cluster.takes_writes(name));
    writer.stop();
    const auto more = writer.acknowledged();
    keys.insert(keys.end(), more.begin(), more.end());
  }
  for (const auto& name : cluster.names()) CHECK(holds_all(cluster, name, keys));
  CHECK(cluster.digests_agree());
}

TEST_CASE("raft: signals reach the host beside the Go runtime") {
  ProcessCluster cluster(kvhost::testing::Strategy::kRaft, 1);
  cluster.start_all();
  cluster.put("node1", "key", "value");
  cluster.signal("node1", SIGHUP);
  CHECK(eventually([&] { return cluster.log("node1").find("reload") != std::string::npos; }));
  cluster.signal("node1", SIGURG);  // what the Go runtime sends to its own threads
  cluster.put("node1", "key", "after");
  CHECK(cluster.get("node1", "key") == "after");
  CHECK(cluster.stop("node1") == 0);
}

TEST_CASE("raft: the status tells what the metrics are made of") {
  ProcessCluster cluster(kvhost::testing::Strategy::kRaft, 3);
  cluster.start_all();
  const std::string leader = cluster.leader();
  const auto shows = [&](const std::string& words) {
    const bool does =
        eventually([&] { return cluster.status(leader).find(words) != std::string::npos; });
    if (!does) UNSCOPED_INFO("no " << words << " in " << cluster.status(leader));
    return does;
  };
  CHECK(shows("\"connected\":true,\"rtt_seconds\":"));
  CHECK(shows("\"lag\":0"));
  CHECK(member_of(cluster.status(leader), "quorum_failures") == "0");
  CHECK(member_of(cluster.status(leader), "leader_changes") != "0");
  for (const auto& name : cluster.names()) {
    if (name != leader) cluster.kill(name);
  }
  CHECK(shows("\"connected\":false"));
  auto client = cluster.connect(leader, seconds(1));
  REQUIRE(client);
  CHECK(eventually([&] {
    CHECK_FALSE(client->put("key", "value"));
    return member_of(cluster.status(leader), "quorum_failures") > "0";
  }));
}

}  // namespace kvhost::testing
