// Which reads get memory for their replies, and how long that memory counts.
#include <array>
#include <catch2/catch.hpp>
#include <future>
#include <latch>
#include <vector>

#include "reply_ledger.hpp"
#include "scripted_transport.hpp"

using namespace kvhost;
using namespace kvhost::testing;

namespace {

using Outcome = support::ReplyAccount::Outcome;
constexpr uint64_t kReplyBytes = 4 << 20;

// Its loop stops at the first client until `resume` is counted down.
class StallingTransport final : public NetTransport {
 public:
  explicit StallingTransport(SocketHost& host)
      : NetTransport(Context(host.table()), "127.0.0.1:0", {}) {
    REQUIRE(start().is_ok());
  }
  ~StallingTransport() override { stop(Deadline::max()); }

  std::promise<std::shared_ptr<support::ReplyAccount>> account;
  std::latch resume{1};

 private:
  std::shared_ptr<NetConnection> make_connection(NetLoop& /*loop*/, const NetPeer& peer) override {
    account.set_value(net::NetService::reply_account(peer.connection));
    resume.wait();
    return std::make_shared<ScriptedConnection>();
  }
};

// The clients 0 and 1 have each left a whole budget unread.
struct FullLedger {
  FullLedger() {
    ledger.set_output(clients[0], kReplyBytes + 1, true);
    ledger.set_output(clients[1], kReplyBytes, true);
  }
  void wait(std::size_t client) { ledger.wait(clients[client], {kReplyBytes, client, {}}); }
  // The clients whose reads end now. A read's deadline is the number of its client.
  std::vector<uint64_t> finished(Outcome expected = Outcome::kReserved) {
    std::vector<uint64_t> numbers;
    for (const auto& waiter : ledger.take_finished()) {
      CHECK(waiter.outcome == expected);
      numbers.push_back(waiter.deadline_ns);
    }
    return numbers;
  }

  std::array<net::ReplyLedger::Entry, 20> clients;
  net::ReplyLedger ledger{kReplyBytes};
};
using Clients = std::vector<uint64_t>;

}  // namespace

TEST_CASE("net admission: a reply counts until its loop has had a turn, even if it is not sent") {
  SocketHost host(nullptr, kReplyBytes);
  std::atomic<Outcome> outcome{Outcome::kTimedOut};
  StallingTransport server(host);
  const auto client = TestClient::connect(server.addresses().at(0));
  REQUIRE(client);
  const auto account = server.account.get_future().get();
  CHECK(account->try_reserve(kReplyBytes));
  account->release(kReplyBytes);
  CHECK_FALSE(account->try_reserve(kReplyBytes));
  const auto note = [&](Outcome result) { outcome = result; };
  account->wait(kReplyBytes, UINT64_MAX, note);
  server.resume.count_down();
  CHECK(eventually([&] { return outcome == Outcome::kReserved; }));

  account->wait(kReplyBytes, UINT64_MAX, note);
  server.stop(Deadline::max());
  CHECK(outcome == Outcome::kClosed);
  account->release(kReplyBytes);
}

TEST_CASE_METHOD(FullLedger, "net admission: other clients have a bounded reserve") {
  CHECK_FALSE(ledger.try_reserve(clients[1], 1000));
  CHECK_FALSE(ledger.try_reserve(clients[2], kReplyBytes));
  for (std::size_t i = 0; i < 16; ++i) {
    CHECK(ledger.try_reserve(clients[2 + i], kReplyBytes / 16) == (i < 8));
  }
  CHECK(ledger.try_reserve(clients[19], 64 << 10));
  // A reply that has grown in its encoding still takes from the reserve.
  ledger.set_output(clients[2], kReplyBytes / 4, true);
  ledger.release(clients[2], kReplyBytes / 16);
  CHECK_FALSE(ledger.try_reserve(clients[18], kReplyBytes / 16));
}

TEST_CASE_METHOD(FullLedger, "net admission: replies that wait for a read do not block it") {
  wait(0);
  CHECK(finished().empty());
  ledger.set_output(clients[0], kReplyBytes + 1, false);
  CHECK(finished() == Clients{0});
}

TEST_CASE_METHOD(FullLedger, "net admission: connections take turns") {
  for (const std::size_t client : {2U, 2U, 3U, 4U, 5U}) wait(client);
  ledger.set_output(clients[1], 0, false);
  CHECK(finished() == Clients{2});
  ledger.release(clients[2], kReplyBytes);
  CHECK(finished() == Clients{3});
  wait(6);
  ledger.note_eviction();
  ledger.close(clients[3]);
  CHECK(finished() == Clients{6});
  ledger.expire(4);
  CHECK(finished(Outcome::kTimedOut) == Clients{4, 2});
}

TEST_CASE_METHOD(FullLedger, "net admission: one client cannot take all places in the line") {
  for (int i = 0; i < 4097; ++i) wait(2);
  wait(3);
  CHECK(finished(Outcome::kTooManyWaiting) == Clients{2});
}
