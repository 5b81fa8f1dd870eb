// Which nodes serve reads and writes, under either strategy.
#include <catch2/catch.hpp>
#include <csignal>

#include "system/cluster/both/fixtures.hpp"

namespace kvhost::testing {

using std::chrono::seconds;

TEST_CASE("cluster: any node takes writes, any node reads them") {
  ProcessCluster cluster(kStrategy, 3);
  cluster.start_all();
  int number = 0;
  for (const auto& writer : cluster.names()) {
    for (const auto& reader : cluster.names()) {
      const std::string value = "value " + std::to_string(++number);
      cluster.put(writer, "key", value);
      CHECK(cluster.get(reader, "key") == value);
    }
  }
  auto client = cluster.connect(cluster.follower());
  REQUIRE(client);
  for (int i = 1; i <= 20; ++i) {
    const auto sum = client->increment("sum", 2);
    REQUIRE(sum);
    CHECK(sum->value == 2 * i);
  }
  client::WriteBatch batch;
  batch.require_absent("key").put("other", "no");
  const auto refused = client->write(batch);
  REQUIRE(refused);
  CHECK_FALSE(refused->applied);
  CHECK(cluster.get("node1", "other") == "(absent)");
  if (!kIsRaft) {
    CHECK(member_of(cluster.status("node1"), "role") == "leader");
    CHECK(member_of(cluster.status("node2"), "leader") == "node1");
  }
  CHECK(cluster.digests_agree());
  for (const auto& name : cluster.names()) CHECK(cluster.stop(name) == 0);
}

TEST_CASE("cluster: without a majority writes are refused, local reads are served") {
  ProcessCluster cluster(kStrategy, 3);
  cluster.start_all();
  cluster.put("node1", "key", "value");
  const std::string left = cluster.leader();
  CHECK(cluster.get(left, "key") == "value");
  for (const auto& name : cluster.names()) {
    if (name != left) cluster.kill(name);
  }
  auto client = cluster.connect(left, seconds(2));
  REQUIRE(client);
  // The first may have been on its way already; then a leader without a majority steps down.
  CHECK(eventually([&] {
    const auto refused = client->put("key", "other");
    return !refused && refused.error().code() == StatusCode::NO_QUORUM;
  }));
  CHECK_FALSE(client->get("key"));
  client::CallOptions options;
  options.read_level = ReadLevel::kLinearizable;
  const auto linearizable = client->get("key", options);
  CHECK_FALSE(linearizable);
  options.read_level = ReadLevel::kLocal;
  const auto local = client->get("key", options);
  REQUIRE(local);
  REQUIRE(*local);
  CHECK((*local)->value == "value");
  cluster.start(left == "node1" ? "node2" : "node1");
  CHECK(cluster.takes_writes(left));
}

TEST_CASE("cluster: a paused leader neither serves nor orders when it wakes") {
  ProcessCluster cluster(kStrategy, 3);
  cluster.start_all();
  cluster.put("node1", "key", "old");
  const std::string old = cluster.leader();
  auto client = cluster.connect(old, seconds(20));
  REQUIRE(client);
  cluster.signal(old, SIGSTOP);
  const std::string other = old == "node1" ? "node2" : "node1";
  if (!kIsRaft) {
    CHECK(eventually([&] {
      return cluster.command(other, "promote", R"({"node":"node2"})").find(other) !=
             std::string::npos;
    }));
  }
  cluster.put(other, "key", "new");
  cluster.signal(old, SIGCONT);
  client::CallOptions options;
  options.read_level = ReadLevel::kLinearizable;
  const auto entry = client->get("key", options);
  if (entry) {
    REQUIRE(*entry);
    CHECK((*entry)->value == "new");
  }
  CHECK(cluster.get(old, "key") == "new");
  CHECK(cluster.digests_agree());
}

TEST_CASE("cluster: without forwarding a follower names the leader") {
  ProcessCluster cluster(kStrategy, kIsRaft ? 3 : 2, "forward = false\n");
  for (const auto& name : cluster.names()) cluster.start(name);
  const std::string leader = cluster.leader();
  cluster.put(leader, "key", "by the leader");
  const std::string follower = cluster.follower();
  if (!kIsRaft) {
    // The only follower has acknowledged that write, so it knows the leader already.
    auto client = cluster.connect(follower);
    REQUIRE(client);
    CHECK(client->put("key", "value").status().code() == StatusCode::NOT_LEADER);
  }
  std::string words;
  CHECK(eventually([&] {
    auto client = cluster.connect(follower);
    if (!client) return false;
    const auto refused = client->put("key", "value");
    if (refused) return false;
    words = refused.error().to_string();
    return refused.error().code() == StatusCode::NOT_LEADER &&
           words.find("http://" + leader + ".example") != std::string::npos;
  }));
  INFO(words);
  CHECK(cluster.get(leader, "key") == "by the leader");
}

}  // namespace kvhost::testing
