// A large reply from the disk counts against the budget while it is on its way to a connection.
#include <catch2/catch.hpp>
#include <latch>
#include <optional>

#include "scripted_transport.hpp"

using namespace kvhost;
using namespace kvhost::testing;
using namespace std::chrono_literals;

namespace {

constexpr uint64_t kReplyBytes = 4 << 20;

bool admit(SocketHost& host, std::chrono::nanoseconds patience) {
  const auto deadline = std::chrono::steady_clock::now().time_since_epoch() + patience;
  return host.service().admit_reply(kReplyBytes, static_cast<uint64_t>(deadline.count()));
}

// Its loop stops at the first client until `resume` is counted down.
class StallingTransport final : public NetTransport {
 public:
  explicit StallingTransport(SocketHost& host)
      : NetTransport(Context(host.table()), "127.0.0.1:0", {}) {
    REQUIRE(start().is_ok());
  }
  ~StallingTransport() override { stop(Deadline::max()); }

  std::atomic<bool> is_stalled{false};
  std::latch resume{1};

 private:
  std::shared_ptr<NetConnection> make_connection(NetLoop& /*loop*/,
                                                 const NetPeer& /*peer*/) override {
    is_stalled = true;
    resume.wait();
    return std::make_shared<ScriptedConnection>();
  }
};

}  // namespace

TEST_CASE("net admission: a reply counts for as long as a loop is stalled") {
  SocketHost host(nullptr, kReplyBytes);
  const ScriptedTransport running(host);
  StallingTransport stalling(host);
  const auto client = TestClient::connect(stalling.addresses().at(0));
  CHECK(eventually([&] { return stalling.is_stalled.load(); }));
  CHECK(admit(host, 30s));
  CHECK_FALSE(admit(host, 1s));
  stalling.resume.count_down();
  CHECK(admit(host, 30s));
}

TEST_CASE("net admission: a reply that is never sent does not hold back the next ones") {
  SocketHost host(nullptr, kReplyBytes);
  std::optional<ScriptedTransport> server(std::in_place, host);
  CHECK(admit(host, 30s));
  SECTION("while the transport runs") {}
  SECTION("after it has stopped") { server->stop(Deadline::max()); }
  SECTION("after it is gone") { server.reset(); }
  CHECK(admit(host, 30s));
  CHECK(admit(host, 30s));
}
