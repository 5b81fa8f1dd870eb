// Coroutines that outlive their clients.
#include "session/flight.hpp"

#include <catch2/catch.hpp>
#include <string>

#include "command/table.hpp"
#include "conversation.hpp"

namespace kvhost::resp {
namespace {

TEST_CASE("resp flights: a command whose client has gone ends and gives up its key") {
  const std::string command = GENERATE("append k x\r\n", "watch k\r\n", "keys *\r\n",
                                       "multi\r\ndbsize\r\nappend k x\r\nexec\r\n");
  testing::Conversation with(testing::Completion::kManual);
  with.store.put("k", "v");
  with.send(command);
  with.session.abandon();
  CHECK(with.session.in_flight() == 1);
  CHECK(with.loop.in_flight == 1);
  with.settle();
  CHECK(with.session.is_over());
  CHECK(with.loop.in_flight == 0);
  Flight next(with.session);
  CHECK(with.server.keys.acquire(KeyQueue::hash(0, "k"), next, with.loop.mailbox));
}

TEST_CASE("resp flights: a reply that is never sent frees its slot and ends the session") {
  testing::Conversation with;
  OwedReply(with.session, *find_command("keys")).open_slot();
  CHECK(with.session.is_abandoned());
  CHECK(with.session.is_over());
}

}  // namespace
}  // namespace kvhost::resp
