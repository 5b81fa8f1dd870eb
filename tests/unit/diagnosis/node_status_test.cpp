// The status as structs, from nodes of other releases and from strategies of other authors.
#include "diagnosis/node_status.hpp"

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

TEST_CASE("a status that is not there yet says nothing of the log") {
  using kvhost::support::view_from_status;
  CHECK_FALSE(view_from_status("{}", "a").describes_log());
  CHECK_FALSE(view_from_status(R"({"role":"starting"})", "a").describes_log());
  const auto view = view_from_status(R"({"role":"leader","last_index":9,"applied_index":7})", "a");
  CHECK(view.describes_log());
  CHECK(view.last_batch_index == 9);
  // A strategy that reports nothing of the kind replays before it serves.
  CHECK(view_from_status(R"({"members":3})", "a").describes_log());
}

TEST_CASE("status: a node without a view gets one from its strategy's status and name") {
  const auto status = from_json<NodeStatus>(boost::json::parse(R"({"node":{"id":"a"},
      "replication":{"strategy":"raft","own_log":true,"status":{"leader":"b","raft_id":"1f",
      "peers":[{"id":"a","address":"a:1"},{"id":"b","raft_id":"2f","connected":false},
               {"id":"c","role":"learner"},{"id":"d","role":"learner","stays_learner":true}]}}})"));
  CHECK(has_trait(status.replication, KVH_TRAIT_ELECTS | KVH_TRAIT_OWN_LOG));
  CHECK_FALSE(has_trait(status.replication, KVH_TRAIT_COMMON_BASE));
  const auto view = view_of(status);
  CHECK(view.address == "a:1");
  CHECK(view.instance == "1f");
  CHECK(view.is_cut_off_from_leader());
  REQUIRE(view.peers.size() == 3);
  CHECK(view.peers[0].instance == "2f");
  CHECK(view.peers[1].vote == "joining");
  CHECK(view.peers[2].vote == "never");
}

TEST_CASE("status: only a strategy that lists its peers is known to be alone") {
  using kvhost::support::view_from_status;
  CHECK(view_from_status(R"({"peers":[{"id":"a","self":true}]})", "").is_alone);
  CHECK_FALSE(view_from_status(R"({"peers":[{"id":"a"},{"id":"b"}]})", "a").is_alone);
  CHECK_FALSE(view_from_status(R"({"role":"leader"})", "a").is_alone);
}

TEST_CASE("status: a view and traits take precedence over the strategy's status and name") {
  const auto status = from_json<NodeStatus>(boost::json::parse(R"({"replication":{
      "strategy":"mine","traits":["elects"],"status":{"leader":"a"},"view":{"leader":"b"}}})"));
  CHECK(has_trait(status.replication, KVH_TRAIT_ELECTS));
  CHECK(view_of(status).leader == "b");
}
