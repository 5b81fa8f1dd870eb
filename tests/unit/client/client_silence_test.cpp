// How the client leaves a node that is silent or has no quorum.
#include <sys/socket.h>

#include <catch2/catch.hpp>
#include <future>
#include <string>

#include "kvhost/client/client.hpp"
#include "kvhost/listen.hpp"
#include "silence.hpp"
#include "socket.hpp"
#include "unit/transport_tcp/tcp_server.hpp"
#include "wire/handshake.hpp"

namespace kvhost::client {
namespace {

using kvhost::testing::TcpServer;
using std::chrono::milliseconds;

constexpr milliseconds kLong{60'000};

// Greets its first client, and then neither reads nor accepts, like a process that was stopped.
class FrozenNode {
 public:
  FrozenNode() : listener_(std::move(*listen_on("127.0.0.1:0"))) {}
  const std::string& endpoint() const { return listener_.address; }
  void hang_up() { connection_ = Socket(); }

  Client connect(ClientOptions options) {
    options.endpoints.insert(options.endpoints.begin(), endpoint());
    auto client = std::async(std::launch::async, &Client::connect, options);
    REQUIRE(kvhost::testing::eventually([&] {
      connection_ = Socket(::accept(listener_.fd.get(), nullptr, nullptr));
      return connection_.descriptor() >= 0;
    }));
    tcp::ServerHello hello;
    hello.version = tcp::kProtocolVersion;
    hello.max_in_flight = 64;
    hello.max_frame_bytes = 1 << 20;
    const std::string bytes = tcp::encode_server_hello(hello);
    REQUIRE(::send(connection_.descriptor(), bytes.data(), bytes.size(), 0) == std::ssize(bytes));
    Result<Client> made = client.get();
    REQUIRE(made);
    return std::move(*made);
  }

 private:
  ListeningSocket listener_;
  Socket connection_;
};

ClientOptions patient_options(std::vector<std::string> endpoints, milliseconds silence_timeout) {
  ClientOptions options;
  options.endpoints = std::move(endpoints);
  options.request_timeout = kLong;
  options.answer_grace = milliseconds(1);
  options.silence_timeout = silence_timeout;
  return options;
}

PutOptions briefly() {
  PutOptions options;
  options.timeout = milliseconds(30);
  return options;
}

TEST_CASE("silence: a ping comes first, and any reply ends the suspicion") {
  using enum Silence::Action;
  Silence silence(milliseconds(500));
  for (int i = 0; i < 9; ++i) CHECK(silence.tick(0, false) == kNone);
  for (const auto expected : {kNone, kPing, kNone}) CHECK(silence.tick(0, true) == expected);
  CHECK(silence.tick(1, true) == kNone);
  for (const auto expected : {kNone, kPing}) CHECK(silence.tick(1, true) == expected);
  for (const auto expected : {kNone, kNone, kGiveUp}) CHECK(silence.tick(1, false) == expected);
  CHECK(silence.has_given_up(1));
  CHECK_FALSE(silence.has_given_up(2));
}

TEST_CASE("client: a read that waits for a silent node moves to the next one") {
  FrozenNode frozen;
  TcpServer healthy;
  healthy.store.put("k", "v");
  Client client = frozen.connect(patient_options({healthy.endpoint()}, milliseconds(500)));
  const auto entry = client.get("k");
  REQUIRE(entry.status().to_string() == "ok");
  CHECK(entry->value_or(Entry()).value == "v");
}

TEST_CASE("client: a write to a silent node is not repeated, but the next call goes elsewhere") {
  FrozenNode frozen;
  TcpServer healthy;
  Client client = frozen.connect(patient_options({healthy.endpoint()}, kLong));
  CHECK(client.put("lost", "v", briefly()).status().code() == StatusCode::OUTCOME_UNKNOWN);
  REQUIRE(client.put("k", "v"));
  CHECK(healthy.store.get("k") == "v");
  CHECK_FALSE(healthy.store.get("lost"));
}

TEST_CASE("client: an asynchronous write does not overtake one that waits for a silent node") {
  FrozenNode frozen;
  TcpServer healthy;
  Client client = frozen.connect(patient_options({healthy.endpoint()}, kLong));
  client.async_put("k", "first", {}, [](const auto&) {});
  CHECK(client.put("other", "v", briefly()).status().code() == StatusCode::OUTCOME_UNKNOWN);
  REQUIRE(client.put("other", "v"));
  std::promise<Status> second;
  client.async_put("k", "second", briefly(),
                   [&](const auto& put) { second.set_value(put.status()); });
  CHECK(second.get_future().get().code() == StatusCode::CONNECTION_FAILED);
  CHECK_FALSE(healthy.store.get("k"));

  frozen.hang_up();
  std::promise<Status> third;
  client.async_put("k", "third", {}, [&](const auto& put) { third.set_value(put.status()); });
  CHECK(third.get_future().get().is_ok());
}

TEST_CASE("client: the id of a lost snapshot does not name one of the next connection") {
  TcpServer first;
  TcpServer second;
  auto client = Client::connect(patient_options({first.endpoint(), second.endpoint()}, kLong));
  REQUIRE(client);
  CallOptions lost;
  lost.snapshot = client->open_snapshot().value();
  first.stop();
  CallOptions open;
  open.snapshot = client->open_snapshot().value();
  CHECK(client->get("k", lost).status().code() == StatusCode::INVALID_ARGUMENT);
  CHECK(client->close_snapshot(lost.snapshot).is_ok());
  CHECK(client->get("k", open));
}

TEST_CASE("client: connecting again does not outlast the call's timeout") {
  FrozenNode frozen;
  ClientOptions options = patient_options({}, milliseconds(5));
  options.connect_timeout = milliseconds(2000);
  Client client = frozen.connect(options);
  Status failure;
  REQUIRE(kvhost::testing::eventually([&] {
    failure = client.get("k", briefly()).status();
    return failure.code() == StatusCode::CONNECTION_FAILED;
  }));
  CHECK_THAT(failure.message(), Catch::Contains("timed out while connecting"));
}

TEST_CASE("client: a node without a quorum is left for another") {
  TcpServer isolated;
  TcpServer healthy;
  auto client = Client::connect(patient_options({isolated.endpoint(), healthy.endpoint()}, kLong));
  REQUIRE(client);
  isolated.store.fail_next({StatusCode::NO_QUORUM, "no leader"});
  SECTION("within a synchronous call") {}
  SECTION("after an asynchronous call") {
    std::promise<Status> refused;
    client->async_put("k", "v", {}, [&](const auto& done) { refused.set_value(done.status()); });
    CHECK(refused.get_future().get().code() == StatusCode::NO_QUORUM);
  }
  REQUIRE(client->put("k", "v").status().to_string() == "ok");
  CHECK(healthy.store.get("k") == "v");
}

TEST_CASE("client: a cluster without a quorum is reported as such") {
  TcpServer first;
  TcpServer second;
  auto client = Client::connect(patient_options({first.endpoint(), second.endpoint()}, kLong));
  REQUIRE(client);
  first.store.fail_next({StatusCode::NO_QUORUM, "no leader"});
  second.store.fail_next({StatusCode::DEADLINE_EXCEEDED, "too late"});
  CHECK(client->get("k").status().code() == StatusCode::NO_QUORUM);
}

}  // namespace
}  // namespace kvhost::client
