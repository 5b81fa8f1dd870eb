// NetTransport::group_requests(), on the fake network and the fake store.
#include <catch2/catch.hpp>
#include <memory>
#include <string>

#include "kvhost/pipelined_connection.hpp"
#include "support/fake_host.hpp"
#include "support/fake_store.hpp"

namespace kvhost::testing {
namespace {

// Each byte increments the key "n". The reply has its value before the call, and the sum.
class Counting final : public PipelinedConnection {
 public:
  explicit Counting(FakeStore& data)
      : PipelinedConnection(Store(data.table()), "test", 8), data_(data) {}

 private:
  std::size_t on_request(std::string_view /*input*/) override {
    const auto reply = start(Access::kWrite, "n");
    if (!reply) return 0;
    const std::string seen = data_.get("n").value_or("0");
    WriteRequest request;
    request.increment("n", 1);
    store().write(call(), request, [seen, send = *reply](const Status&, const WriteReply& done) {
      send(seen + ">" + std::to_string(done.items.at(0).number) + " ");
    });
    return 1;
  }
  std::string error_reply(const Status& status) override { return status.to_string(); }

  FakeStore& data_;
};

class CountingTransport final : public NetTransport {
 public:
  CountingTransport(FakeHost& host, FakeStore& data, bool is_grouped)
      : NetTransport(Context(host.table()), "127.0.0.1:0"), data_(data) {
    if (is_grouped) group_requests(Store(data.table()));
  }
  ~CountingTransport() override { NetTransport::stop(Deadline::max()); }

 private:
  std::shared_ptr<NetConnection> make_connection(NetLoop& /*loop*/,
                                                 const NetPeer& /*peer*/) override {
    return std::make_shared<Counting>(data_);
  }

  FakeStore& data_;
};

}  // namespace

TEST_CASE("turn group: writes wait for the end of the turn only if the transport asks for it") {
  const bool is_grouped = GENERATE(false, true);
  FakeStore store;
  FakeHost host(store.table());
  CountingTransport server(host, store, is_grouped);
  REQUIRE(server.start().is_ok());
  FakeNet::Client client = host.net().connect();
  client.send("+++");
  CHECK(client.read_all() == (is_grouped ? "0>1 0>2 0>3 " : "0>1 1>2 2>3 "));
  client.send("+");
  CHECK(client.read_all() == "3>4 ");
}

}  // namespace kvhost::testing
