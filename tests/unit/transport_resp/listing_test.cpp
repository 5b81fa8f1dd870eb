// SCAN's places, and listings of databases that change meanwhile.
#include <catch2/catch.hpp>
#include <string>

#include "conversation.hpp"

using namespace kvhost;
using namespace kvhost::resp;
using kvhost::testing::Completion;
using kvhost::testing::Conversation;

TEST_CASE("resp listings: RANDOMKEY stands keys that come and go between its reads") {
  Conversation with(Completion::kManual);
  with.store.put("b", "v", 10);
  with.send("randomkey\r\n");
  REQUIRE(with.store.complete_one());  // the first key
  with.store.advance(100);
  with.store.put("a", "v");
  with.settle();
  CHECK(with.said() == "$1\r\na\r\n");
}

TEST_CASE("resp listings: a scan that goes on leaves its next place and the one before") {
  ScanCursors cursors;
  const uint64_t first = cursors.keep(0, "b");
  const uint64_t second = cursors.keep(0, "c", first);
  CHECK(cursors.find(0, first) == "b");  // by who has lost the reply
  CHECK(cursors.find(0, second) == "c");
  CHECK(cursors.find(0, second) == "c");
  CHECK_FALSE(cursors.find(0, first));
  CHECK_FALSE(cursors.find(1, second));
}

TEST_CASE(
    "resp listings: a cursor of another node is refused, one of a node's earlier life is not") {
  Conversation with;
  with.store.put("a", "v");
  with.store.put("b", "v");
  const std::string anew = "*2\r\n$1\r\n0\r\n*2\r\n$1\r\na\r\n$1\r\nb\r\n";
  CHECK(with.ask("scan 12345\r\n") == anew);
  with.store.sections["status"] =
      R"({"replication":{"strategy":"raft","view":{"is_alone":true,"peers":[]}}})";
  with.server.look(1);
  with.host.executor().run_all();
  CHECK(with.ask("scan 12345\r\n") == anew);
  with.store.sections["status"] =
      R"({"replication":{"strategy":"raft","view":{"is_alone":false,"peers":[{"id":"b"}]}}})";
  with.server.look(2'000'000'000);
  with.host.executor().run_all();
  CHECK(with.ask("scan 12345\r\n").substr(0, 40) == "-ERR cursor 12345 was not issued by this");
  CHECK(with.ask("scan 0\r\n") == anew);
}

TEST_CASE("resp listings: INFO that is given up remembers no count") {
  Conversation with(Completion::kManual);
  with.store.put("a", "v");
  with.send("info keyspace\r\n");
  // A count that is quick is never remembered.
  const uint64_t began_ns = steady_ns();
  while (steady_ns() - began_ns < 6'000'000) continue;
  with.session.abandon();
  with.settle();
  CHECK(with.session.in_flight() == 0);
  CHECK_FALSE(with.server.keyspace.recall(steady_ns(), 0, 0));
}
