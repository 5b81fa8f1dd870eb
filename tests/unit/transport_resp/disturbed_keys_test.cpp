// Commands that read before they write, and what others do to their keys meanwhile.
#include <catch2/catch.hpp>
#include <string>

#include "conversation.hpp"

using namespace kvhost;
using namespace kvhost::resp;
using kvhost::testing::Completion;
using kvhost::testing::Conversation;

namespace {

// Lets the command under way read, writes `value`, and lets it find out that it must begin anew.
void disturb(Conversation& with, const std::string& value) {
  REQUIRE(with.store.complete_one());  // the read
  with.store.put("k", value);
  with.run_posted();
  REQUIRE(with.store.complete_one());  // the write, which is refused
  with.run_posted();
}

}  // namespace

TEST_CASE("resp keys: who is disturbed again and again keeps blind writes away") {
  for (const std::string command : {"getset k 10\r\n", "multi\r\ngetset k 10\r\nexec\r\n"}) {
    Conversation with(Completion::kManual);
    Session other(with.loop, with.server.clients.add("other", "here", 2),
                  with.session.store_session());
    with.store.put("k", "0");
    with.send(command);
    for (const char* value : {"1", "2", "3"}) {
      CHECK_FALSE(with.server.keys.any_held());
      disturb(with, value);
    }
    CHECK(with.server.keys.any_held());
    with.send(other, "incr free\r\nincr k\r\nincr free\r\n");
    CHECK(with.store.pending() == 2);  // the read of `k`, and the first INCR
    with.settle();
    CHECK(with.said().find("$1\r\n3\r\n") != std::string::npos);
    CHECK(other.output() == ":1\r\n:11\r\n:2\r\n");
    CHECK(other.in_flight() == 0);
    CHECK_FALSE(with.server.keys.any_held());
  }
}

TEST_CASE("resp keys: a transaction that reads under WATCH writes nothing") {
  Conversation with;
  with.store.put("k", "v");
  with.ask("watch k other\r\nmulti\r\nget k\r\nexists other\r\n");
  const std::size_t calls = with.store.calls();
  CHECK(with.ask("exec\r\n") == "*2\r\n$1\r\nv\r\n:0\r\n");
  CHECK(with.store.calls() == calls + 1);
}
