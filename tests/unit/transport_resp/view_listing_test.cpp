// A listing in a transaction shows one state of the store, with the transaction's changes.
#include <catch2/catch.hpp>
#include <initializer_list>
#include <string>

#include "conversation.hpp"

namespace kvhost::testing {
namespace {

std::string key_list(std::initializer_list<std::string> keys) {
  std::string text;
  resp::ReplyWriter reply(text, 2);
  reply.array(keys.size());
  for (const std::string& key : keys) reply.bulk(key);
  return text;
}

}  // namespace

TEST_CASE("resp listings: the changes of a transaction lie over the stored keys") {
  Conversation with(GENERATE(Completion::kAtOnce, Completion::kManual));
  for (const char* key : {"b", "c", "d", "e", "g"}) with.store.put(key, "v");
  const auto last_reply = [&](const std::string& commands, const std::string& expected) {
    CHECK_THAT(with.ask("multi\r\n" + commands + "exec\r\n"), Catch::EndsWith(expected));
  };
  SECTION("before, between and after them") {
    last_reply("mset a 1 c 1 f 1 h 1\r\ndel d g\r\nkeys *\r\ndbsize\r\n",
               key_list({"a", "b", "c", "e", "f", "h"}) + ":6\r\n");
  }
  SECTION("only inside the range") {
    last_reply("mset a 1 ca 1 da 1\r\nkeys c*\r\n", key_list({"c", "ca"}));
  }
  SECTION("where a whole page is deleted") {
    last_reply("del b c d\r\nset f 1\r\nscan 0 count 2\r\n", key_list({"e", "f"}));
  }
  SECTION("from both ends") { last_reply("del b c e g\r\nrandomkey\r\n", "$1\r\nd\r\n"); }
  SECTION("after a flush") { last_reply("flushdb\r\nset z 1\r\nkeys *\r\n", key_list({"z"})); }
  SECTION("in their own database") {
    last_reply("set z 1\r\nmove b 1\r\nselect 1\r\nkeys *\r\n", key_list({"b"}));
  }
  CHECK(with.session.in_flight() == 0);
}

TEST_CASE("resp listings: all listings of a transaction see the same state") {
  Conversation with(Completion::kManual);
  with.store.put("a", "v");
  with.send("multi\r\ndbsize\r\nkeys *\r\ndbsize\r\nexec\r\n");
  for (int written = 0; with.store.complete_one(); ++written) {
    with.store.put("later" + std::to_string(written), "v");
    with.run_posted();
    with.turn();
  }
  CHECK_THAT(with.said(), Catch::EndsWith(":1\r\n" + key_list({"a"}) + ":1\r\n"));
}

TEST_CASE("resp listings: a transaction reads no more than its listings need") {
  Conversation with;
  for (int i = 0; i < 20'000; ++i) with.store.put("key" + std::to_string(i), "v");
  with.ask("multi\r\ninfo server\r\nexec\r\n");
  CHECK(with.store.calls() == 0);
  with.ask("multi\r\nscan 0 count 10\r\nexec\r\n");
  CHECK(with.store.calls() == 2);
}

}  // namespace kvhost::testing
