// Transfers of the leadership, and members with a wrong configuration.
#include <catch2/catch.hpp>
#include <fstream>

#include "support/process_cluster.hpp"

namespace kvhost::testing {
namespace {

bool says(const std::string& text, const std::string& words) {
  return text.find(words) != std::string::npos;
}

}  // namespace

TEST_CASE("raft: the leadership moves on request") {
  ProcessCluster cluster(kvhost::testing::Strategy::kRaft, 3);
  cluster.start_all();
  for (const auto& name : {"node3", "node1", "node2"}) {
    const std::string answer =
        cluster.command("node1", "transfer-leader", "{\"node\":\"" + std::string(name) + "\"}");
    CHECK(says(answer, "\"leader\":\"" + std::string(name) + "\""));
    CHECK(cluster.leader() == name);
    cluster.put("node1", "key", name);
  }
  CHECK(says(cluster.command("node1", "promote", "{\"node\":\"node2\"}"),
             "elects a leader automatically"));
  CHECK(
      says(cluster.command("node1", "transfer-leader", "{\"node\":\"node7\"}"), "is not a member"));
  CHECK(cluster.get("node3", "key") == "node2");
}

TEST_CASE("raft: mistakes are told before anything is harmed") {
  ProcessCluster cluster(kvhost::testing::Strategy::kRaft, 3);
  cluster.start_all();
  SECTION("another cluster's id on the data of this one") {
    cluster.kill("node2");
    cluster.write_config("node2", "", "another");
    const auto refused = cluster.run("node2");
    INFO(refused.err);
    CHECK(refused.exit_code == 78);
    CHECK(says(refused.err, "belongs to cluster \"test\""));
  }
  SECTION("a stranger of another cluster") {
    const std::string stranger = cluster.add_node();
    cluster.write_config(stranger, "", "another");
    cluster.start(stranger);
    CHECK(eventually([&] {
      return says(cluster.log(stranger), "belongs to cluster \"another\"") ||
             says(cluster.log(stranger), "belongs to cluster \"test\"");
    }));
    auto client = cluster.connect(stranger);
    REQUIRE(client);
    const auto put = client->put("key", "value");
    REQUIRE_FALSE(put);
    CHECK(put.error().code() == StatusCode::STARTING);
  }
  SECTION("the address of the peers is taken") {
    const std::string second = cluster.add_node("bootstrap = \"existing\"\n");
    std::ifstream in(cluster.config_path("node1"));
    std::string text((std::istreambuf_iterator<char>(in)), {});
    const auto tcp = cluster.tcp_address("node1");
    text.replace(text.find(tcp), tcp.size(), cluster.tcp_address(second));
    std::ofstream(cluster.config_path(second)) << text;
    const auto refused = cluster.run(second);
    INFO(refused.err);
    CHECK(refused.exit_code == 69);
    CHECK(says(refused.err, "listen for peers"));
  }
  CHECK(cluster.takes_writes(cluster.leader()));
}

}  // namespace kvhost::testing
