// What one connection may make the node hold, and how it goes on at a limit.
#include <algorithm>
#include <catch2/catch.hpp>
#include <string>

#include "conversation.hpp"

using namespace kvhost;
using namespace kvhost::resp;
using kvhost::testing::Completion;
using kvhost::testing::Conversation;

namespace {

constexpr std::size_t kMiB = 1 << 20;

std::string bulk(std::string_view text) {
  return "$" + std::to_string(text.size()) + "\r\n" + std::string(text) + "\r\n";
}

}  // namespace

TEST_CASE("resp limits: a slow reader's commands are not carried out") {
  Conversation with;
  with.store.put("k", std::string(200'000, 'x'));
  with.send("get k\r\nget k\r\nget k\r\n");
  CHECK(with.said().size() < 300'000);
  with.turn();
  CHECK(with.said().size() > 200'000);
  // Whoever goes away meanwhile leaves nothing behind.
  CHECK(with.session.in_flight() == 1);
  with.session.abandon();
  with.turn();
  CHECK(with.session.is_over());
}

TEST_CASE("resp limits: what a client sends before it reads is kept up to a bound") {
  Conversation with;
  with.server.settings.input_limit = 16 * kMiB;
  const std::string value(200'000, 'v');
  with.store.put("k", value);
  // SET waits for the GETs of its key, and they for the client.
  std::string sent = "get k\r\nget k\r\nget k\r\n*3\r\n" + bulk("SET") + bulk("k") + bulk("new");
  std::string expected = bulk(value) + bulk(value) + bulk(value) + "+OK\r\n";
  for (int i = 0; i < 50'000; ++i) {
    const std::string word = std::to_string(i) + std::string(100, 'w');
    sent += "*2\r\n" + bulk("ECHO") + bulk(word);
    expected += bulk(word);
  }
  std::string_view left = with.offer(sent);
  CHECK(sent.size() - left.size() > kMiB);
  CHECK(sent.size() - left.size() < 4 * kMiB);
  CHECK(with.session.output().size() < 300'000);
  std::string said;
  for (int turns = 0; turns < 1000 && said.size() < expected.size(); ++turns) {
    said += with.said();
    with.turn();
    left = with.offer(left);
  }
  CHECK(left.empty());
  CHECK((said == expected));
  CHECK(with.store.get("k") == "new");
  with.session.trim();
  CHECK(with.server.buffered_input == 0);
}

TEST_CASE("resp limits: a client that has become quiet holds nothing of the common input limit") {
  Conversation with;
  with.send("*3\r\n" + bulk("SET") + bulk("k") + bulk(std::string(300'000, 'v')));
  CHECK(with.said() == "+OK\r\n");
  CHECK(with.server.buffered_input > 0);
  with.session.trim();
  CHECK(with.server.buffered_input == 0);
}

TEST_CASE("resp limits: a command that waits keeps its words when memory is given back") {
  for (const std::string& waiting : {std::string("set other value\r\n"),
                                     "*3\r\n" + bulk("set") + bulk("other") + bulk("value")}) {
    Conversation with(Completion::kManual);
    with.send("append k x\r\n" + waiting);
    with.session.trim();
    with.settle();
    CHECK(with.said() == ":1\r\n+OK\r\n");
    CHECK(with.store.get("other") == "value");
  }
}

TEST_CASE("resp limits: 16 MiB of a connection's writes are under way at most") {
  Conversation with(Completion::kManual);
  const std::string value(5 * kMiB, 'v');
  std::string expected;
  for (const char* key : {"a", "b", "c", "d", "e"}) {
    with.send("*3\r\n" + bulk("SET") + bulk(key) + bulk(value));
    expected += "+OK\r\n";
  }
  CHECK(with.store.pending() == 3);
  CHECK(with.loop.write_bytes <= 16 * kMiB);
  with.settle();
  CHECK(with.said() == expected);
  CHECK(with.loop.write_bytes == 0);
}

TEST_CASE("resp limits: a transaction that names too many keys is refused as it is queued") {
  Conversation with;
  std::string command = "*1000000\r\n$3\r\nDEL\r\n";
  for (int i = 1; i < 1'000'000; ++i) command += "$1\r\nk\r\n";
  CHECK(with.ask("multi\r\n" + command + "set a 1\r\n") == "+OK\r\n+QUEUED\r\n+QUEUED\r\n");
  CHECK(with.ask("set b 1\r\n") ==
        "-ERR the transaction's commands use more than 1000000 keys\r\n");
  CHECK(with.ask("exec\r\n").substr(0, 10) == "-EXECABORT");
  CHECK(with.ask("multi\r\nset b 1\r\nexec\r\n") == "+OK\r\n+QUEUED\r\n*1\r\n+OK\r\n");
}

TEST_CASE("resp limits: EXISTS asks for fewer keys at once where their values are too much") {
  Conversation with;
  for (const char* key : {"a", "b", "c"}) with.store.put(key, "v");
  with.store.fail_next({StatusCode::TOO_LARGE, "together"});
  with.store.fail_next({StatusCode::TOO_LARGE, "together"});
  CHECK(with.ask("exists a b c none\r\n") == ":3\r\n");
  with.store.fail_next({StatusCode::TOO_LARGE, "alone"});
  CHECK(with.ask("exists a\r\n").substr(0, 1) == "-");
}

TEST_CASE("resp limits: GETs that wait for an earlier command are no work") {
  Conversation with(Completion::kManual);
  const std::string value(100'000, 'v');
  with.store.put("k", value);
  with.send("append other x\r\nget k\r\nget k\r\n");
  REQUIRE(with.store.complete_one(1));  // the GETs
  with.turn();
  CHECK(with.session.in_flight() == 2);
  CHECK_FALSE(with.session.has_work());
  with.settle();
  CHECK((with.said() == ":1\r\n" + bulk(value) + bulk(value)));
}

TEST_CASE("resp limits: bytes in both directions are activity") {
  Conversation with;
  auto& last_ns = with.session.client().last_active_ns;
  last_ns = 0;
  with.send("get");  // no whole command yet
  CHECK(last_ns != 0);
  last_ns = 0;
  with.session.sent(1);
  CHECK(last_ns != 0);
  last_ns = 0;
  CHECK(with.session.silent_ns() > 0);
  with.session.received(0);
  CHECK(with.session.silent_ns() == 0);
}

TEST_CASE("resp limits: reads under way have room for what they bring") {
  Conversation with(Completion::kManual);
  with.server.settings.output_limit = 64 * kMiB;
  with.store.put("k", std::string(kMiB, 'v'));
  const std::string command = GENERATE("getrange k 0 -1\r\n", "getrange k 0 0\r\n", "get k\r\n");
  std::string sent;
  for (int i = 0; i < 1000; ++i) sent += command;
  with.send(sent);
  // Nobody knows yet how large they are.
  CHECK(with.store.pending() <= 128);
  std::size_t most = 0;
  std::size_t replies = 0;
  while (with.store.complete_one()) {
    with.run_posted();
    with.turn();
    const std::string said = with.said();
    for (auto at = said.find('$'); at != std::string::npos; at = said.find('$', at + 1)) ++replies;
    if (replies > 128) most = std::max(most, with.store.pending());
  }
  CHECK(replies == 1000);
  CHECK(most <= 8);
}

TEST_CASE("resp limits: who sends no more and takes a large reply late sees the end") {
  Conversation with;
  with.store.put("k", std::string(200'000, 'v'));
  with.send("get k\r\n");
  with.session.input_ended();
  with.turn();
  CHECK_FALSE(with.session.is_over());
  CHECK(with.said().size() > 200'000);
  CHECK(with.session.has_work());
  with.turn();
  CHECK(with.session.is_over());
}

TEST_CASE("resp limits: watched keys are bytes of a transaction") {
  Conversation with;
  with.server.settings.max_request_bytes = 10'000'000;
  std::string said;
  int watched = 0;
  for (; watched < 1'000'000 && said.empty(); ++watched) {
    said = with.ask("watch " + std::string(1000, 'k') + std::to_string(watched) + "\r\n");
    if (said == "+OK\r\n") said.clear();
  }
  CHECK(said == "-ERR the watched keys exceed 10000000 bytes\r\n");
  CHECK(watched > 5'000);
  CHECK(with.server.buffered_input > 5'000'000);
  CHECK(with.ask("unwatch\r\nwatch k\r\n") == "+OK\r\n+OK\r\n");
  CHECK(with.server.buffered_input == 0);
}
