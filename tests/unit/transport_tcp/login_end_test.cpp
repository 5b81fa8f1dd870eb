// What a client still receives when the host ends its login.
#include <atomic>
#include <catch2/catch.hpp>

#include "support/deferred_wakeups.hpp"
#include "unit/transport_tcp/raw_client.hpp"
#include "unit/transport_tcp/tcp_server.hpp"

namespace kvhost::testing {

TEST_CASE("server: a reply that is ready goes out before the end of the login") {
  static std::atomic<kvh_net_connection*> connection;
  static decltype(kvh_store::session_open) open_session;
  FakeStore store(Completion::kManual);
  kvh_store table = *store.table();
  open_session = table.session_open;
  table.session_open = [](void* self, const kvh_session_info* info, uint64_t* session,
                          kvh_error* error) noexcept {
    connection = info->connection;
    return open_session(self, info, session, error);
  };
  SocketHost host(&table);
  FakeConfig config(tcp::kTcpOptions, {{"listen", "127.0.0.1:0"}});
  Context context(host.table());
  const auto server = tcp::TcpTransport::create(context, Config(config.table())).value();
  REQUIRE(server->start().is_ok());

  RawClient client(server->addresses().at(0));
  client.greet();
  const std::string_view key = "k";
  std::string request;
  tcp::RequestEncoder(request).read(7, {}, {&key, 1});
  client.send(request);
  CHECK(eventually([&] { return store.pending() == 1; }));
  {
    // The loop learns of the end first, as it does while another thread delays its wake-up.
    const support::DeferredWakeups wakeups;
    store.complete_one();
    net::NetService::end_login(connection);
    CHECK(client.reply().value_or(RawClient::Reply()).id == 7);
  }
  const auto notice = client.reply();
  CHECK((notice && notice->error().code() == StatusCode::UNAUTHENTICATED));
  CHECK(client.sees_end(5000));
  server->stop(std::chrono::steady_clock::now());
}

}  // namespace kvhost::testing
