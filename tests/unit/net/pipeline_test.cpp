// PipelinedConnection, on the fake network, with replies that the test completes by hand.
#include <catch2/catch.hpp>
#include <deque>

#include "kvhost/pipelined_connection.hpp"
#include "support/fake_host.hpp"
#include "support/fake_store.hpp"

using namespace kvhost;
using namespace kvhost::testing;

namespace {

using Replies = std::deque<PipelinedConnection::Reply>;

// A request is two letters: r, w or x for its access, and then its key.
class Lettered final : public PipelinedConnection {
 public:
  Lettered(Store store, Replies& started)
      : PipelinedConnection(store, "test", 8), started_(started) {}

 private:
  std::size_t on_request(std::string_view input) override {
    if (input.size() < 2 || input[0] == '.') return 0;
    const Access access = input[0] == 'r'   ? Access::kRead
                          : input[0] == 'w' ? Access::kWrite
                                            : Access::kExclusive;
    const auto reply = start(access, input.substr(1, 1));
    if (reply) started_.push_back(*reply);
    return reply ? 2 : 0;
  }
  std::string error_reply(const Status& status) override { return status.to_string(); }

  Replies& started_;
};

struct Pipeline final : NetTransport {
  Pipeline(FakeHost& with, FakeStore& data)
      : NetTransport(Context(with.table()), "127.0.0.1:0", {.max_connections = 1}),
        host(with),
        store(data) {
    REQUIRE(start().is_ok());
  }
  ~Pipeline() override {
    started.clear();
    stop(Deadline::max());
  }
  std::shared_ptr<NetConnection> make_connection(NetLoop&, const NetPeer&) override {
    return std::make_shared<Lettered>(Store(store.table()), started);
  }
  void finish(std::size_t request, std::string text) {
    started.at(request)(std::move(text));
    host.net().run();
  }

  FakeHost& host;
  FakeStore& store;
  Replies started;
};

struct PipelineFixture {
  FakeStore store;
  FakeHost host{store.table()};
  Pipeline server{host, store};
  FakeNet::Client client = host.net().connect();
};

}  // namespace

TEST_CASE_METHOD(PipelineFixture, "pipeline: calls run concurrently and reply in order") {
  client.send("wawarbrc");
  REQUIRE(server.started.size() == 4);
  server.finish(3, "4");
  server.finish(1, "2");
  CHECK(client.read_all().empty());
  server.finish(0, "1");
  CHECK(client.read_all() == "12");
  server.finish(2, "3");
  CHECK(client.read_all() == "34");
}

TEST_CASE_METHOD(PipelineFixture, "pipeline: a request waits for an earlier one that it meets") {
  client.send(GENERATE("wara", "rawa", "wbxa", "xarb"));
  CHECK(server.started.size() == 1);
  server.finish(0, "");
  CHECK(server.started.size() == 2);
}

TEST_CASE_METHOD(PipelineFixture, "pipeline: the requests in flight are limited") {
  const bool is_read = GENERATE(true, false);
  for (int i = 0; i < 2000; ++i) client.send(is_read ? "ra" : "wa");
  const std::size_t most = is_read ? 16 : 1024;
  CHECK(server.started.size() == most);
  server.finish(0, "1");
  CHECK(server.started.size() == most + 1);
}

TEST_CASE_METHOD(PipelineFixture, "pipeline: the end comes after the replies in flight") {
  client.send("wa");
  std::string last;
  SECTION("of the input") { client.shut_down(); }
  SECTION("for a request that is too long") {
    client.send("........");
    last = "too-large: a request can have at most 8 bytes";
  }
  CHECK(client.read_all().empty());
  server.finish(0, "1");
  CHECK(client.is_closed_by_peer());
  CHECK(client.read_all() == "1" + last);
  server.started.clear();
  CHECK(store.open_sessions() == 0);
}

TEST_CASE_METHOD(PipelineFixture, "pipeline: a refused client learns why") {
  CHECK_THAT(host.net().connect().read_all(), Catch::StartsWith("overloaded: "));
  client.reset();
  store.refuse_sessions({StatusCode::STARTING, "not yet"});
  CHECK(host.net().connect().read_all() == "starting: not yet");
}
