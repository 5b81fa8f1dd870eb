// Memory that cannot be had costs the command or the connection that needed it, and nobody else.
#include "unit/transport_tcp/memory/refused_memory.hpp"

#include <catch2/catch.hpp>
#include <new>
#include <string>
#include <thread>

#include "unit/transport_resp/conversation.hpp"
#include "unit/transport_resp/resp_sockets.hpp"

using kvhost::testing::Completion;
using kvhost::testing::Conversation;
using kvhost::testing::Peer;
using kvhost::testing::RefusedMemory;
using kvhost::testing::RespServer;

namespace {

constexpr std::size_t kRefused = std::size_t{1} << 20;

bool is_served(Peer& client) { return client.send("ping\r\n") && client.take(7) == "+PONG\r\n"; }

std::string bulk(std::string_view text) {
  return "$" + std::to_string(text.size()) + "\r\n" + std::string(text) + "\r\n";
}

}  // namespace

TEST_CASE("resp memory: a command that finds no room ends its connection, others are served") {
  RespServer server;
  Peer greedy(server);
  Peer other(server);
  CHECK(is_served(greedy));
  const RefusedMemory refused(kRefused);
  greedy.send("*2\r\n" + bulk("ECHO") + bulk(std::string(3 * kRefused, 'v')));
  CHECK(greedy.take(1).empty());
  CHECK(is_served(other));
}

TEST_CASE("resp memory: a reply that finds no room is an error or the end, at once or later") {
  RespServer server("64MiB", GENERATE(Completion::kAtOnce, Completion::kThread));
  // The store's copy is allowed, the reply around it is not.
  server.store.put("large", std::string(kRefused - 10, 'v'));
  for (int i = 0; i < 1100; ++i) server.store.put(std::to_string(i) + std::string(1000, 'k'), "v");
  std::string many = "*40001\r\n" + bulk("MSET");
  for (int i = 0; i < 40'000; ++i) many += "$1\r\nk\r\n";
  Peer other(server);
  const RefusedMemory refused(kRefused);
  for (const std::string& command :
       {std::string("get large\r\n"), std::string("get small\r\nget large\r\nget small\r\n"),
        std::string("getrange large 0 -1\r\n"), std::string("mget large small\r\n"),
        std::string("append large 0123456789012345678901234567890\r\n"),
        std::string("append a x\r\nget large\r\nappend b x\r\n"),
        std::string("multi\r\nget large\r\nexec\r\n"), std::string("keys *\r\n"),
        std::string("multi\r\nkeys *\r\nexec\r\n"), many}) {
    Peer greedy(server);
    INFO(command.substr(0, 40));
    greedy.send(command + "quit\r\n");
    // Whatever was said, it is said, and less than what found no room.
    CHECK(greedy.take(kRefused).size() < 1000);
    CHECK(is_served(other));
  }
}

TEST_CASE("resp memory: words that find no room are not waited for by the store") {
  Conversation with(Completion::kManual);
  const std::string command =
      "*4\r\n" + bulk("SET") + bulk("k") + bulk(std::string(2 * kRefused, 'v')) + bulk("GET");
  with.send(std::string_view(command).substr(0, command.size() - 1));
  bool is_refused = false;
  {
    const RefusedMemory refused(kRefused);
    std::thread([&] {
      try {
        with.send("\n");
      } catch (const std::bad_alloc&) {
        is_refused = true;
      }
    }).join();
  }
  CHECK(is_refused);
  CHECK(with.store.pending() == 0);
  CHECK(with.session.in_flight() == 0);
}
