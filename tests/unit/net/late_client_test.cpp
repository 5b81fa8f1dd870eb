// A listener stops or drains while an accepted client is on its way to a loop.
#include <atomic>
#include <catch2/catch.hpp>
#include <chrono>
#include <memory>
#include <thread>
#include <vector>

#include "scripted_transport.hpp"

namespace kvhost::testing {
namespace {

// Drops each client. Its loop turns slowly and without a pause, so clients wait in the backlog.
class BackloggedTransport final : public NetTransport {
 public:
  explicit BackloggedTransport(SocketHost& host)
      : NetTransport(Context(host.table()), "127.0.0.1:0", {}, 1) {
    REQUIRE(start().is_ok());
    while (clients.size() < 30) {
      clients.push_back(std::move(TestClient::connect(addresses().at(0)).value()));
    }
    REQUIRE(eventually([&] { return opened != 0; }));
  }
  ~BackloggedTransport() override { stop(Deadline::max()); }

  std::vector<TestClient> clients;
  std::atomic<int> opened{0};

 private:
  class SlowLoop final : public NetLoop {
    uint64_t on_turn_end() override {
      std::this_thread::sleep_for(std::chrono::milliseconds(20));
      return 1;
    }
  };
  Result<std::unique_ptr<NetLoop>> make_loop() override {
    return std::unique_ptr<NetLoop>(std::make_unique<SlowLoop>());
  }
  std::shared_ptr<NetConnection> make_connection(NetLoop&, const NetPeer&) override {
    ++opened;
    return nullptr;
  }
};

TEST_CASE("net: a stop closes the client that was accepted last") {
  SocketHost host(nullptr);
  BackloggedTransport server(host);
  server.stop(Deadline::max());
  for (TestClient& client : server.clients) {
    CHECK(client.is_closed_by_peer(std::chrono::seconds(30)));
  }
}

TEST_CASE("net: a drain waits for the client that was accepted last") {
  SocketHost host(nullptr);
  std::atomic<int> opened_when_drained{0};
  BackloggedTransport server(host);
  server.drain(Deadline::max(), [&] { opened_when_drained = server.opened.load(); });
  REQUIRE(eventually([&] { return opened_when_drained != 0; }));
  server.stop(Deadline::max());
  CHECK(server.opened == opened_when_drained);
}

}  // namespace
}  // namespace kvhost::testing
