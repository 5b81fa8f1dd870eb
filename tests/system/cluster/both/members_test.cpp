// Members die, lag, join, leave and lose their data, under either strategy.
#include <catch2/catch.hpp>

#include "system/cluster/both/fixtures.hpp"
#include "system/cluster/both/writer.hpp"

namespace kvhost::testing {
namespace {

using Catch::Matchers::Contains;

constexpr const char* kJoins = kIsRaft ? "bootstrap = \"existing\"\n" : "";
constexpr const char* kLearner = R"("role":"learner")";

bool shows(ProcessCluster& cluster, const std::string& node, const std::string& field,
           const std::string& value) {
  return eventually([&] { return member_of(cluster.status(node), field) == value; });
}

std::string ask_to_add(ProcessCluster& cluster, const std::string& via, const std::string& node) {
  return cluster.command(
      via, "add", R"({"id":")" + node + R"(","address":")" + cluster.peer_address(node) + "\"}");
}

void add_member(ProcessCluster& cluster, const std::string& via, const std::string& node) {
  CHECK_THAT(ask_to_add(cluster, via, node), Contains(kIsRaft ? kLearner : "{}"));
  REQUIRE(cluster.takes_writes(node));
  CHECK(eventually([&] { return !Contains(kLearner).match(cluster.status(via)); }));
}

void remove_member(ProcessCluster& cluster, const std::string& via, const std::string& node) {
  CHECK_THAT(cluster.command(via, "remove", R"({"id":")" + node + "\"}"),
             Contains(kIsRaft ? node : "{}"));
}

TEST_CASE("cluster: the leader is killed, and no acknowledged write is lost") {
  ProcessCluster cluster(kStrategy, 3);
  cluster.start_all();
  for (const std::string prefix : {"first-", "second-"}) {
    const std::string old = cluster.leader();
    std::vector<std::string> others = cluster.names();
    std::erase(others, old);
    Writer writer(cluster, others, prefix);
    REQUIRE(eventually([&] { return writer.count() > 50; }));
    // A write needs only two nodes, so the heir may not have joined yet.
    if (!kIsRaft) REQUIRE(shows(cluster, others[0], "role", "follower"));
    cluster.kill(old);
    if (!kIsRaft) {
      CHECK_THAT(cluster.command(others[1], "promote", R"({"node":")" + others[0] + "\"}"),
                 Contains(others[0]));
    }
    const std::size_t before = writer.count();
    const bool goes_on = eventually([&] { return writer.count() > before + 50; });
    writer.stop();
    CHECK(goes_on);
    cluster.start(old);
    for (const auto& name : cluster.names()) CHECK(holds_all(cluster, name, writer.acknowledged()));
    if (!kIsRaft) CHECK(shows(cluster, old, "role", "follower"));
    CHECK(cluster.digests_agree());
  }
}

TEST_CASE("cluster: a killed follower comes back and catches up") {
  ProcessCluster cluster(kStrategy, 3);
  cluster.start_all();
  const std::string lagging = cluster.follower();
  cluster.kill(lagging);
  const std::string other = cluster.follower();
  for (int i = 0; i < 50; ++i) cluster.put(other, "k" + std::to_string(i), "v");
  cluster.start(lagging);
  CHECK(cluster.get(lagging, "k49") == "v");
  CHECK(cluster.digests_agree());
}

TEST_CASE("cluster: a follower that lags beyond the log receives a copy of the data") {
  ProcessCluster cluster(kStrategy, 3,
                         kIsRaft ? "log_retention = \"1MiB\"\n"
                                 : "retain_log = \"1KiB\"\nretain_log_max = \"1MiB\"\n");
  cluster.start_all();
  const std::string lagging = cluster.follower();
  cluster.put(lagging, "early", "value");
  cluster.kill(lagging);
  const std::string leader = cluster.leader();
  const std::string value(20'000, 'x');
  auto client = cluster.connect(leader);
  REQUIRE(client);
  for (int i = 0; i < 600; ++i) {
    const std::string key = "key" + std::to_string(i % 500);
    const std::string numbered = value + std::to_string(i);
    if (!client->put(key, numbered)) cluster.put(leader, key, numbered);
  }
  REQUIRE(eventually([&] {
    if (!kIsRaft) (void)client->command("flush", "");
    return std::stoull("0" + member_of(cluster.status(leader), "first_index")) > 100;
  }));
  cluster.start(lagging);
  REQUIRE(cluster.takes_writes(lagging));
  CHECK(cluster.get(lagging, "key99") == value + "599");
  CHECK(cluster.get(lagging, "early") == "value");
  CHECK((kIsRaft ? shows(cluster, lagging, "snapshots_received", "1")
                 : cluster.logs(lagging, "by installing a checkpoint")));
  CHECK(cluster.digests_agree());
  cluster.kill(lagging);
  cluster.start(lagging);
  CHECK(cluster.digests_agree());
}

TEST_CASE("cluster: members are added and removed while it serves") {
  ProcessCluster cluster(kStrategy, 3);
  cluster.start_all();
  cluster.put("node1", "key", "value");
  const std::string added = cluster.add_node(kJoins);
  if (kIsRaft) CHECK_THAT(ask_to_add(cluster, "node1", added), Contains("does not answer"));
  cluster.start(added);
  add_member(cluster, "node1", added);
  CHECK(cluster.get(added, "key") == "value");
  cluster.put(added, "key", "through the new node");
  CHECK(cluster.get("node1", "key") == "through the new node");

  // Only raft can remove its leader.
  const std::string removed = kIsRaft ? cluster.leader() : cluster.follower();
  remove_member(cluster, added, removed);
  if (kIsRaft) {
    CHECK(eventually([&] { return Contains("was removed").match(cluster.status(removed)); }));
  }
  REQUIRE(cluster.takes_writes(added));
  cluster.kill(removed);
  REQUIRE(cluster.takes_writes(added));
  cluster.wipe(removed);
  cluster.write_config(removed, kJoins);
  cluster.start(removed);
  add_member(cluster, added, removed);
  CHECK(cluster.digests_agree());
}

TEST_CASE("cluster: a wiped node is refused until it is replaced") {
  ProcessCluster cluster(kStrategy, 3);
  cluster.start_all();
  cluster.put("node1", "k", "v");
  cluster.kill("node3");
  cluster.wipe("node3");
  if (kIsRaft) {
    const auto refused = cluster.run("node3");
    CHECK(refused.exit_code == 78);
    CHECK_THAT(refused.err,
               Contains("lost or replaced") && Contains("kvctl cluster replace node3"));
  } else {
    cluster.start("node3");
    CHECK(cluster.logs("node3", "has a different data directory"));
  }
  REQUIRE(cluster.takes_writes("node1"));
  remove_member(cluster, "node1", "node3");
  if (kIsRaft) {
    cluster.write_config("node3", kJoins);
    cluster.start("node3");
  }
  add_member(cluster, "node1", "node3");
  CHECK(cluster.get("node3", "k") == "v");
  CHECK(cluster.digests_agree());
}

}  // namespace
}  // namespace kvhost::testing
