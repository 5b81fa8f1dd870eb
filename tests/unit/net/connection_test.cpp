// The network service's promises for one listener and its connections.
#include <catch2/catch.hpp>
#include <future>

#include "scripted_transport.hpp"

using namespace kvhost;
using namespace kvhost::testing;
using namespace std::chrono_literals;

TEST_CASE("net: unconsumed input comes again, in order, before its end") {
  SocketHost host(nullptr);
  ScriptedTransport server(host);
  auto client = server.connect();
  const std::string long_text(300'000, 'y');
  client.send("echo one\nsleep 30\necho " + long_text + "\nec");
  client.send("ho two\nincomplete");
  CHECK(client.read_line() == "one");
  CHECK(client.read_line() == "awake");
  CHECK(client.read_line() == long_text);
  CHECK(client.read_line() == "two");
  client.shut_down();
  CHECK(client.read_all() == "end\n");
  CHECK(eventually([&] { return host.metric("kvhost_net_sent_bytes_total{test}") == 300'019; }));
  CHECK(host.metric("kvhost_net_connections_accepted_total{test}") == 1);
  CHECK(host.metric("kvhost_net_connections{test}") == 0);
}

TEST_CASE("net: a paused connection learns that its client has gone") {
  SocketHost host(nullptr);
  ScriptedTransport server(host);
  auto client = server.connect();
  client.send("hold\necho never\n");
  client.shut_down();
  CHECK(client.read_line() == "hang-up");
}

TEST_CASE("net: a connection that was silent for seconds still works") {
  SocketHost host(nullptr);
  ScriptedTransport server(host);
  auto client = server.connect();
  CHECK(client.read(1, 2500ms).empty());
  client.send("echo here\n");
  CHECK(client.read_line() == "here");
}

TEST_CASE("net: each limit is reported, and ends the connection") {
  SocketHost host(nullptr);
  ScriptedTransport server(host);
  auto client = server.connect();
  std::string expected;
  SECTION("idle, set while the connection is open") {
    server.set_limits({.idle_timeout = 20ms});
    expected = "limit 1\n";
  }
  SECTION("an incomplete request") {
    server.set_limits({.read_timeout = 20ms});
    client.send("ech");
    expected = "limit 2\n";
  }
  SECTION("a long request, whose sender still gets the reply") {
    client.send(std::string(8 << 20, 'z'));
    expected = "limit 3\n";
  }
  CHECK(client.read_all() == expected);
  CHECK(client.is_closed_by_peer());
}

TEST_CASE("net: a client that does not read is not read from, and is cut off") {
  SocketHost host(nullptr);
  ScriptedTransport server(host, {.write_timeout = 200ms});
  auto client = server.connect();
  std::string requests;
  for (int i = 0; i < 1000; ++i) requests += "fill 1000000\n";
  client.send(requests);
  double most = 0;
  CHECK(eventually([&] {
    most = std::max(most, host.metric("kvhost_net_buffered_bytes"));
    return host.metric("kvhost_net_sent_bytes_total{test}") > 0 && server.open_connections() == 0;
  }));
  CHECK(most < 3'000'000);
}

TEST_CASE("net: close sends all that was queued") {
  SocketHost host(nullptr);
  ScriptedTransport server(host, {.max_output_bytes = 0});
  auto client = server.connect();
  client.send("fill 20000000\nclose\necho never\n");
  const std::string received = client.read_all();
  REQUIRE(received.find_first_not_of('x') == 20'000'000);
  CHECK(received.substr(20'000'000) == "bye\n");
}

TEST_CASE("net: clients over the limit are refused, and an exception ends one connection") {
  SocketHost host(nullptr);
  ScriptedTransport server(host, {.max_connections = 1});
  auto first = server.connect();
  REQUIRE(eventually([&] { return server.open_connections() == 1; }));
  auto second = server.connect();
  second.send("echo never\n");
  CHECK(second.read_all() == "full\n");
  CHECK(host.metric("kvhost_net_connections_refused_total{test}") == 1);
  first.send("throw\n");
  CHECK(first.is_closed_by_peer());
  REQUIRE(eventually([&] { return server.open_connections() == 0; }));
  auto third = server.connect();
  third.send("echo served\n");
  CHECK(third.read_line() == "served");
}

TEST_CASE("net: a drain reaches the connections of every loop and closes the port") {
  SocketHost host(nullptr);
  ScriptedTransport server(host);
  auto first = server.connect();
  auto second = server.connect();
  REQUIRE(eventually([&] { return server.open_connections() == 2; }));
  std::promise<void> drained;
  server.drain(Deadline::max(), [&] { drained.set_value(); });
  REQUIRE(drained.get_future().wait_for(30s) == std::future_status::ready);
  CHECK(first.read_all() == "drain\n");
  CHECK(second.read_all() == "drain\n");
  CHECK_FALSE(TestClient::connect(server.addresses().at(0)));
}

TEST_CASE("net: an older host is named as the cause") {
  class Unstarted final : public NetTransport {
   public:
    explicit Unstarted(const Context& context) : NetTransport(context, "127.0.0.1:0") {}
    std::shared_ptr<NetConnection> make_connection(NetLoop&, const NetPeer&) override { return {}; }
  };
  FakeHost host;
  host.offer(KVH_SERVICE_NET, nullptr);
  CHECK_THAT(Unstarted(Context(host.table())).start().message(), Catch::Contains("upgrade kvhost"));
}
