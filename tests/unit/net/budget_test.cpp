// One memory budget for the connections of all listeners.
#include <catch2/catch.hpp>
#include <future>
#include <vector>

#include "scripted_transport.hpp"

using namespace kvhost;
using namespace kvhost::testing;

namespace {

constexpr std::size_t kBudget = 4 << 20;
constexpr std::size_t kLarge = 16 << 20;

// Waits for `is_done`, and returns the most bytes that were buffered meanwhile.
template <typename Condition>
double peak_until(SocketHost& host, Condition is_done) {
  double most = 0;
  CHECK(eventually([&] {
    most = std::max(most, host.metric("kvhost_net_buffered_bytes"));
    return is_done();
  }));
  return most;
}

}  // namespace

TEST_CASE("net budget: large requests take turns, and all of them finish") {
  SocketHost host(nullptr, kBudget);
  ScriptedTransport one(host, {.max_input_bytes = 0});
  ScriptedTransport other(host, {.max_input_bytes = 0});
  const std::string request = std::string(6 << 20, 'r') + "\necho done\n";
  std::atomic<int> served{0};
  std::vector<std::future<void>> clients;
  clients.reserve(8);
  for (int i = 0; i < 8; ++i) {
    clients.push_back(std::async(std::launch::async, [&, i] {
      auto client = (i % 2 == 0 ? one : other).connect();
      client.send(request);
      served += client.read_line() == "done" ? 1 : 0;
    }));
  }
  // The first in line, plus the budget, plus the last read of each of the others.
  CHECK(peak_until(host, [&] { return served == 8; }) < 6e6 + 2 * kBudget + 1e6);
  CHECK(host.metric("kvhost_net_connections_evicted_total{test}") == 0);
}

TEST_CASE("net budget: a sender that stalls loses its turn") {
  SocketHost host(nullptr, kBudget);
  ScriptedTransport server(host, {.max_input_bytes = 0});
  auto stalled = server.connect();
  stalled.send(std::string(2 * kBudget, 's'));
  REQUIRE(eventually([&] { return host.metric("kvhost_net_buffered_bytes") == 2 * kBudget; }));
  auto small = server.connect();
  small.send("echo small\n");
  CHECK(small.read_line() == "small");
  CHECK(host.metric("kvhost_net_connections_evicted_total{test}") == 0);
  auto waiting = server.connect();
  waiting.send(std::string(1 << 20, 'w') + "\necho done\n");
  CHECK(waiting.read_line() == "done");
  CHECK(stalled.is_closed_by_peer());
  CHECK(eventually([&] { return host.logged("disconnected the slow client at 127.0.0.1:"); }));
}

TEST_CASE("net budget: a large request is not read further while it waits for its turn") {
  SocketHost host(nullptr, kBudget);
  ScriptedTransport server(host, {.max_input_bytes = 0});
  auto first = server.connect();
  first.send(std::string(2 * kBudget, 'f'));
  REQUIRE(eventually([&] { return host.metric("kvhost_net_buffered_bytes") == 2 * kBudget; }));
  // The server sleeps until the socket is full, so that each read doubles the input buffer.
  // The request gets its turn when the stalled first client is disconnected.
  auto reply = std::async(std::launch::async, [&] {
    auto client = server.connect();
    client.send("sleep 100\n" + std::string(1 << 20, 'w') + "\necho done\n");
    return client.read_line() == "awake" && client.read_line() == "done";
  });
  const auto is_done = [&] {
    return reply.wait_for(std::chrono::seconds(0)) == std::future_status::ready;
  };
  // The first client's bytes, plus one doubling of the largest buffer that is not counted.
  CHECK(peak_until(host, is_done) <= 2 * kBudget + 2 * support::RequestMemory::kFreeBytes);
  CHECK(reply.get());
}

TEST_CASE("net budget: clients that read nothing are closed, and one that reads is served") {
  SocketHost host(nullptr, kBudget);
  ScriptedTransport server(host);
  const std::string request = "fill " + std::to_string(kLarge) + "\n";
  std::vector<TestClient> stuck;
  for (int i = 0; i < 6; ++i) stuck.emplace_back(server.connect()).send(request);
  auto reader = server.connect();
  reader.send(request);
  auto reply = std::async(std::launch::async, [&] { return reader.read(kLarge).size(); });
  const auto is_done = [&] {
    return host.metric("kvhost_net_connections_evicted_total{test}") >= 5;
  };
  // Each of the two loops can start a reply before it sees the other's.
  CHECK(peak_until(host, is_done) <= 3 * kLarge);
  CHECK(reply.get() == kLarge);
}

TEST_CASE("net budget: a backlog of writes holds back large requests, but not small ones") {
  using support::RequestMemory;
  SocketHost host(nullptr, kBudget);
  ScriptedTransport server(host, {.max_input_bytes = 0});
  const auto use = GENERATE(RequestMemory::Use::kWrites, RequestMemory::Use::kReplication);
  host.memory->change(use, 0, 2 * kBudget);
  auto large = std::async(std::launch::async, [&] {
    auto client = server.connect();
    client.send(std::string(kLarge, 'l') + "\necho done\n");
    return client.read_line();
  });
  REQUIRE(eventually([&] { return host.metric("kvhost_net_buffered_bytes") > 0; }));
  auto small = server.connect();
  uint64_t backlog = 2 * kBudget;
  // Each round trip is a turn of the loop, in which the large request could have been read.
  for (int i = 0; i < 500; ++i, --backlog) {
    host.memory->change(use, backlog, backlog - 1);
    small.send("echo small\n");
    REQUIRE(small.read_line() == "small");
    REQUIRE(host.memory->used(RequestMemory::Use::kConnections) < (1 << 20));
  }
  SECTION("until the backlog has drained") { host.memory->change(use, backlog, 0); }
  SECTION("or until it turns out to be stuck") {}
  CHECK(large.get() == "done");
  CHECK(host.metric("kvhost_net_connections_evicted_total{test}") == 0);
}
