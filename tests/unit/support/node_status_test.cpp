// The status as structs, from nodes of other releases and from strategies of other authors.
#include "support/node_status.hpp"

#include <catch2/catch.hpp>

using kvhost::support::from_json;
using kvhost::support::NodeStatus;

TEST_CASE("status: a member that is missing or has another type keeps its default") {
  for (const char* text :
       {"null", "[]", "{}",
        R"({"node":7,"engine":null,"history":[],"sessions":-1,"transports":{}})"}) {
    INFO(text);
    CHECK(to_json(from_json<NodeStatus>(boost::json::parse(text))) == to_json(NodeStatus()));
  }
}

TEST_CASE("status: an absent engine is null, and other absent members are left out") {
  NodeStatus status;
  status.replication.strategy = "none";
  const boost::json::object written = to_json(status).as_object();
  CHECK(written.at("engine").is_null());
  CHECK(written.at("database").is_null());
  CHECK_FALSE(written.contains("history"));
  CHECK_FALSE(written.contains("shard"));
  CHECK(boost::json::serialize(written.at("replication")) == R"({"strategy":"none"})");
}

TEST_CASE("status: a strategy chooses its own members and types") {
  const auto given = boost::json::parse(R"({"future":1,"replication":{"strategy":"chain",
      "applied_index":18446744073709551615,"status":{"term":"3.1","tail":true,"incarnation":7,
      "obstacle":{"message":"no tail"},"peers":[{"id":2,"connected":false},{"id":"c"}]}}})");
  const auto status = from_json<NodeStatus>(given);
  CHECK(status.replication.applied_index == UINT64_MAX);
  const auto& own = status.replication.status;
  CHECK(own.term.as_string() == "3.1");
  CHECK(own.incarnation == "7");
  CHECK(own.obstacle == "no tail");
  CHECK_FALSE(own.lacks_quorum.has_value());
  REQUIRE(own.peers.size() == 2);
  CHECK(own.peers[0].id == "2");
  CHECK(own.peers[0].connected == false);
  CHECK_FALSE(own.peers[1].connected.has_value());
  CHECK(to_json(status).at("replication") == given.at("replication"));
}
