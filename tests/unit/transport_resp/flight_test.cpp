// Coroutines that outlive their clients.
#include "session/flight.hpp"

#include <catch2/catch.hpp>
#include <future>
#include <string>
#include <thread>

#include "command/table.hpp"
#include "conversation.hpp"
#include "resp_sockets.hpp"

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

TEST_CASE("resp flights: the transport stops while commands wait for the store and for a key") {
  using std::chrono::milliseconds;
  using Clock = std::chrono::steady_clock;
  const std::string command = GENERATE("append k x\r\n", "watch k\r\n", "keys *\r\n");
  testing::RespServer server("1MiB", testing::Completion::kManual);
  testing::Peer first(server);
  testing::Peer second(server);
  REQUIRE((first.send(command) && second.send(command)));
  const auto deadline = Clock::now() + milliseconds(testing::kPatienceMs);
  while (server.store.pending() == 0 && Clock::now() < deadline)
    std::this_thread::sleep_for(milliseconds(1));
  REQUIRE(server.store.pending() != 0);
  const auto stopped = std::async(std::launch::async, [&] { server.transport().stop(deadline); });
  while (stopped.wait_for(milliseconds(50)) != std::future_status::ready)
    server.store.complete_all();
  CHECK(server.store.pending() == 0);
  CHECK(server.store.open_sessions() == 0);
}

TEST_CASE("resp flights: a part that waits behind another reply is reported to the budget") {
  testing::Conversation with(testing::Completion::kManual);
  with.send("append other x\r\nget k\r\n");
  with.session.append_part(with.session.replies().last(), std::string_view("part"));
  CHECK(with.session.held_output_bytes() == 4);
  // The loop reports the held bytes of only these sessions.
  CHECK(with.loop.touched.size() == 1);
  with.settle();
}

TEST_CASE("resp flights: a reply that is never sent frees its slot and ends the session") {
  testing::Conversation with;
  OwedReply(with.session, *find_command("keys")).open_slot();
  CHECK(with.session.is_abandoned());
  CHECK(with.session.is_over());
}

}  // namespace
}  // namespace kvhost::resp
