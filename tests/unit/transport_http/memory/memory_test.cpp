// Memory that cannot be had for a new connection costs that one, and nobody else.
#include <catch2/catch.hpp>

#include "net/http_transport.hpp"
#include "support/fake_store.hpp"
#include "unit/net/socket_host.hpp"
#include "unit/transport_http/socket_client.hpp"
#include "unit/transport_tcp/memory/refused_memory.hpp"

using namespace kvhost;
using namespace kvhost::http;
using kvhost::http::testing::SocketClient;

TEST_CASE("memory: a connection that finds no room is closed, others are served") {
  kvhost::testing::FakeStore store;
  kvhost::testing::SocketHost host(store.table());
  const kvhost::testing::FakeConfig config(HttpTransport::kOptions, {{"listen", "127.0.0.1:0"}});
  Context context(host.table());
  const auto made = HttpTransport::create(context, Config(config.table()));
  REQUIRE(made);
  HttpTransport& transport = **made;
  REQUIRE(transport.start().is_ok());
  const std::string address = transport.addresses().at(0);
  const auto is_served = [](const SocketClient& client) {
    client.send("GET /k HTTP/1.1\r\nHost: x\r\n\r\n");
    return !client.receive().empty();
  };
  const SocketClient first(address);
  CHECK(is_served(first));
  {
    // Less than a connection's own buffer.
    const kvhost::testing::RefusedMemory refused(std::size_t{16} << 10);
    CHECK_FALSE(is_served(SocketClient(address)));
    CHECK(is_served(first));
  }
  CHECK(is_served(SocketClient(address)));
  transport.stop(Deadline::max());
}
