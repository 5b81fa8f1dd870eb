// What the client does when nodes are slow, gone, or going.
#include <arpa/inet.h>
#include <netinet/in.h>
#include <sys/socket.h>
#include <unistd.h>

#include <atomic>
#include <catch2/catch.hpp>
#include <future>
#include <string>
#include <thread>

#include "kvhost/client/client.hpp"
#include "unit/transport_tcp/tcp_server.hpp"

using namespace kvhost;
using kvhost::testing::Completion;
using kvhost::testing::eventually;
using kvhost::testing::TcpServer;
using namespace std::chrono_literals;

namespace {

client::ClientOptions options_for(std::vector<std::string> endpoints) {
  client::ClientOptions options;
  options.endpoints = std::move(endpoints);
  options.answer_grace = 20ms;
  return options;
}

client::CallOptions within(std::chrono::milliseconds timeout) {
  client::CallOptions options;
  options.timeout = timeout;
  return options;
}

// Accepts connections and says nothing.
class MuteServer {
 public:
  MuteServer() : socket_(::socket(AF_INET, SOCK_STREAM, 0)) {
    sockaddr_in address{};
    address.sin_family = AF_INET;
    address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    socklen_t length = sizeof(address);
    REQUIRE(::bind(socket_, reinterpret_cast<sockaddr*>(&address), length) == 0);
    REQUIRE(::listen(socket_, 8) == 0);
    REQUIRE(::getsockname(socket_, reinterpret_cast<sockaddr*>(&address), &length) == 0);
    endpoint = "127.0.0.1:" + std::to_string(ntohs(address.sin_port));
  }
  ~MuteServer() { ::close(socket_); }
  std::string endpoint;

 private:
  int socket_;
};

}  // namespace

TEST_CASE("client: nobody there") {
  std::string endpoint;
  {
    TcpServer server;
    endpoint = server.endpoint();
  }
  const auto made = client::Client::connect(options_for({endpoint}));
  REQUIRE_FALSE(made);
  CHECK(made.error().code() == StatusCode::CONNECTION_FAILED);
  CHECK(made.error().message().find(endpoint) != std::string::npos);
  CHECK(client::Client::connect(options_for({"nonsense"})).status().code() ==
        StatusCode::INVALID_ARGUMENT);
  CHECK(client::Client::connect(options_for({})).status().code() == StatusCode::INVALID_ARGUMENT);
}

TEST_CASE("client: a node that does not greet") {
  MuteServer mute;
  auto options = options_for({mute.endpoint});
  options.connect_timeout = 50ms;
  const auto begin = std::chrono::steady_clock::now();
  const auto made = client::Client::connect(options);
  CHECK(made.status().code() == StatusCode::CONNECTION_FAILED);
  CHECK(made.status().message().find("timed out") != std::string::npos);
  CHECK(std::chrono::steady_clock::now() - begin < 5s);
}

TEST_CASE("client: a deadline passes without a word") {
  TcpServer server(Completion::kManual);
  auto client = client::Client::connect(options_for({server.endpoint()}));
  REQUIRE(client);
  CHECK(client->get("k", within(30ms)).status().code() == StatusCode::DEADLINE_EXCEEDED);
  client::PutOptions put;
  put.timeout = 30ms;
  CHECK(client->put("k", "v", put).status().code() == StatusCode::OUTCOME_UNKNOWN);
  CHECK(client->get("k", within(0ms)).status().code() == StatusCode::INVALID_ARGUMENT);
  // Late answers disturb nobody.
  REQUIRE(eventually([&] { return server.store.pending() == 2; }));
  server.store.complete_all();
  server.store.set_completion(Completion::kAtOnce);
  CHECK((*client->get("k"))->value == "v");
}

TEST_CASE("client: it comes back when the node does") {
  TcpServer server;
  auto client = client::Client::connect(options_for({server.endpoint()}));
  REQUIRE(client->put("k", "1"));
  server.stop();
  CHECK(client->get("k").status().code() == StatusCode::CONNECTION_FAILED);
  CHECK(client->put("k", "2").status().code() == StatusCode::CONNECTION_FAILED);
  server.restart();
  CHECK((*client->get("k"))->value == "1");
}

TEST_CASE("client: the next endpoint serves when one is lost") {
  TcpServer first;
  TcpServer second;
  second.store.put("k", "of the second");
  auto client = client::Client::connect(options_for({first.endpoint(), second.endpoint()}));
  REQUIRE(client);
  CHECK_FALSE(client->get("k")->has_value());
  first.stop();
  CHECK((*client->get("k"))->value == "of the second");
  CHECK(client->node()->endpoint == second.endpoint());
}

TEST_CASE("client: a node that is not the leader is left for another") {
  TcpServer follower;
  TcpServer leader;
  auto client = client::Client::connect(options_for({follower.endpoint(), leader.endpoint()}));
  REQUIRE(client);
  follower.store.fail_next({StatusCode::NOT_LEADER, "ask the other"});
  REQUIRE(client->put("k", "v").status().to_string() == "ok");
  CHECK(leader.store.get("k") == "v");
}

TEST_CASE("client: a write under way when the connection is lost may have happened") {
  TcpServer server(Completion::kManual);
  auto client = client::Client::connect(options_for({server.endpoint()}));
  REQUIRE(client);
  std::promise<Status> written;
  std::promise<Status> got;
  client->async_put("k", "v", {}, [&](const auto& v) { written.set_value(v.status()); });
  client->async_get("k", {}, [&](const auto& v) { got.set_value(v.status()); });
  REQUIRE(eventually([&] { return server.store.pending() == 2; }));
  std::thread stopper([&] { server.stop(); });
  CHECK(written.get_future().get().code() == StatusCode::OUTCOME_UNKNOWN);
  CHECK(got.get_future().get().code() == StatusCode::CONNECTION_FAILED);
  server.store.complete_all();
  stopper.join();
}

TEST_CASE("client: a draining node finishes, then the next one is asked") {
  TcpServer first(Completion::kManual);
  TcpServer second;
  auto client = client::Client::connect(options_for({first.endpoint(), second.endpoint()}));
  REQUIRE(client);
  std::promise<Status> written;
  client->async_put("k", "v", {}, [&](const auto& v) { written.set_value(v.status()); });
  REQUIRE(eventually([&] { return first.store.pending() == 1; }));
  std::promise<void> drained;
  first.component->drain(std::chrono::steady_clock::now() + 10s, [&] { drained.set_value(); });
  // Either it has heard the farewell, or it is told that nothing was executed: both lead on.
  CHECK(client->put("other", "v").status().to_string() == "ok");
  CHECK(second.store.get("other") == "v");
  first.store.complete_all();
  CHECK(written.get_future().get().is_ok());
  CHECK(drained.get_future().wait_for(10s) == std::future_status::ready);
  // It left by itself when all was answered.
  REQUIRE(eventually([&] { return first.store.open_sessions() == 0; }));
}

TEST_CASE("client: calls wait for room among those in flight") {
  TcpServer server(Completion::kManual, {{"max_in_flight", "8"}});
  auto client = client::Client::connect(options_for({server.endpoint()}));
  REQUIRE(client);
  std::atomic<int> done{0};
  for (int i = 0; i < 8; ++i) {
    client->async_get("k", {}, [&](const auto&) { ++done; });
  }
  const auto full = client->get("k", within(30ms));
  CHECK(full.status().code() == StatusCode::DEADLINE_EXCEEDED);
  CHECK(full.status().message().find("not sent") != std::string::npos);
  server.store.complete_all();
  while (done != 8) server.store.complete_all();
  server.store.set_completion(Completion::kAtOnce);
  CHECK(client->get("k").status().is_ok());
}

TEST_CASE("client: its end completes what is pending") {
  TcpServer server(Completion::kManual);
  Status status;
  {
    auto client = client::Client::connect(options_for({server.endpoint()}));
    client->async_get("k", {}, [&](const auto& entry) { status = entry.status(); });
    // The server cannot stop if the request reaches its store after complete_all().
    REQUIRE(eventually([&] { return server.store.pending() == 1; }));
  }
  CHECK(status.code() == StatusCode::CONNECTION_FAILED);
  server.store.complete_all();
}

TEST_CASE("client: an idle connection that the node closed is replaced without a word") {
  TcpServer server(Completion::kAtOnce, {{"idle_timeout", "20ms"}});
  auto client = client::Client::connect(options_for({server.endpoint()}));
  for (int i = 0; i < 5; ++i) {
    REQUIRE(client->put("k", "v").status().to_string() == "ok");
    REQUIRE(eventually([&] { return server.store.open_sessions() == 0; }));
  }
}

TEST_CASE("client: a request that is too large for the node disturbs no other") {
  TcpServer server(Completion::kManual);
  server.stop();
  server.host.node().max_key_bytes = 100;
  server.host.node().max_value_bytes = 1000;
  server.host.node().max_batch_bytes = 1000;
  server.restart();
  auto client = client::Client::connect(options_for({server.endpoint()}));
  REQUIRE(client);
  std::promise<Status> written;
  client->async_put("k", "v", {}, [&](const auto& v) { written.set_value(v.status()); });
  REQUIRE(eventually([&] { return server.store.pending() == 1; }));

  const std::string large(1 << 20, 'v');
  const auto refused = client->put("large", large);
  CHECK(refused.status().code() == StatusCode::TOO_LARGE);
  CHECK(refused.status().message().find(server.endpoint()) != std::string::npos);
  Status told;
  client->async_put("large", large, {}, [&](const auto& v) { told = v.status(); });
  CHECK(told.code() == StatusCode::TOO_LARGE);

  server.store.complete_all();
  CHECK(written.get_future().get().is_ok());
}

// A callback that goes on elsewhere, while another thread leaves the node that it came from.
TEST_CASE("client: a node that drains takes no thread with it") {
  TcpServer first(Completion::kManual);
  TcpServer second;
  auto client = client::Client::connect(options_for({first.endpoint(), second.endpoint()}));
  REQUIRE(client);
  std::promise<void> entered;
  std::promise<Status> chained;
  bool has_overlapped = false;
  client->async_put("k", "v", {}, [&](const auto&) {
    entered.set_value();
    // The callback is still running when the other thread connects to the next node.
    has_overlapped = eventually([&] { return second.store.open_sessions() != 0; });
    client->async_put("next", "v", {}, [&](const auto& v) { chained.set_value(v.status()); });
  });
  REQUIRE(eventually([&] { return first.store.pending() == 1; }));
  // This waits until the connection has queued its farewell, which therefore precedes the answer.
  first.component->drain(std::chrono::steady_clock::now() + 10s, [] {});
  first.store.set_completion(Completion::kAtOnce);
  first.store.complete_all();
  entered.get_future().get();
  CHECK(client->put("other", "v").status().to_string() == "ok");
  CHECK(chained.get_future().get().to_string() == "ok");
  CHECK(has_overlapped);
  CHECK(second.store.get("next") == "v");
}

TEST_CASE("client: a callback may ask for more while the client ends") {
  TcpServer server(Completion::kManual);
  std::atomic<int> refused{0};
  {
    auto made = client::Client::connect(options_for({server.endpoint()}));
    REQUIRE(made);
    client::Client client = std::move(*made);
    client.async_get("k", {}, [&](const auto&) {
      client.async_get("k", {}, [&](const auto& entry) {
        if (entry.status().code() == StatusCode::CONNECTION_FAILED) ++refused;
      });
    });
    REQUIRE(eventually([&] { return server.store.pending() == 1; }));
  }
  CHECK(refused == 1);
  server.store.complete_all();
}
