// Edge-triggered readiness must leave nothing behind, and must cost no extra system calls.
#include <sys/epoll.h>
#include <sys/socket.h>

#include <atomic>
#include <catch2/catch.hpp>
#include <cerrno>
#include <memory>
#include <mutex>
#include <string>
#include <thread>
#include <vector>

#include "scripted_transport.hpp"
#include "support/deferred_wakeups.hpp"
#include "support/skip.hpp"
#include "tcp_read.hpp"

namespace {
std::atomic<int> socket_reads{0};
std::atomic<int> epoll_calls{0};
std::atomic<bool> fails_next_read{false};
}  // namespace

// The linker's option --wrap prescribes these names.
// NOLINTBEGIN(bugprone-reserved-identifier)
extern "C" {
decltype(recvmsg) __real_recvmsg, __wrap_recvmsg;
decltype(epoll_wait) __real_epoll_wait, __wrap_epoll_wait;

ssize_t __wrap_recvmsg(int descriptor, msghdr* message, int flags) {
  ++socket_reads;
  if (fails_next_read.exchange(false)) {
    errno = EAGAIN;
    return -1;
  }
  return __real_recvmsg(descriptor, message, flags);
}
int __wrap_epoll_wait(int descriptor, epoll_event* events, int count, int timeout_ms) {
  ++epoll_calls;
  return __real_epoll_wait(descriptor, events, count, timeout_ms);
}
}
// NOLINTEND(bugprone-reserved-identifier)

namespace kvhost::testing {
namespace {

// Counts the bytes of one client, and answers only a '?'.
class SinkTransport final : public NetTransport {
 public:
  explicit SinkTransport(SocketHost& host)
      : NetTransport(Context(host.table()), "127.0.0.1:0", {}, 1) {
    REQUIRE(start().is_ok());
  }
  ~SinkTransport() override { stop(Deadline::max()); }

  TestClient connect() {
    auto client = std::move(TestClient::connect(addresses().at(0)).value());
    REQUIRE(eventually([&] { return loop != nullptr; }));
    return client;
  }

  std::atomic<NetLoop*> loop{nullptr};
  std::atomic<std::size_t> received{0};
  std::atomic<bool> has_closed{false};

 private:
  struct Counter final : NetConnection {
    explicit Counter(SinkTransport& transport) : owner(transport) {}
    std::size_t on_receive(std::string_view bytes) override {
      owner.received += bytes.size();
      if (bytes == "?") send("!");
      return bytes.size();
    }
    void on_close() override { owner.has_closed = true; }
    SinkTransport& owner;
  };
  std::shared_ptr<NetConnection> make_connection(NetLoop& its_loop, const NetPeer&) override {
    loop = &its_loop;
    return std::make_shared<Counter>(*this);
  }
};

// Stalls the loop while the test holds the mutex.
struct GatedTask final : NetTask {
  void on_loop() noexcept override {
    ++runs;
    const std::lock_guard lock(gate);
  }
  std::atomic<int> runs{0};
  std::mutex gate;
};

TEST_CASE("net: the end of a connection is noticed if it shares an event with the last bytes") {
  // The first buffer has 16 KiB, so these reads are short, exact and full.
  const std::size_t size = GENERATE(1U, 16384U, 16385U);
  const bool resets = GENERATE(false, true);
  GatedTask stall;
  SocketHost host(nullptr);
  SinkTransport server(host);
  TestClient client = server.connect();
  {
    const std::lock_guard lock(stall.gate);
    server.loop.load()->post(stall);
    REQUIRE(eventually([&] { return stall.runs == 1; }));
    REQUIRE(client.send(std::string(size, 'x')));
    resets ? client.reset() : client.shut_down();
  }
  CHECK(eventually([&] { return server.has_closed.load(); }));
  if (!resets) CHECK(server.received == size);
}

// Linux does this if a signal arrives during a read that starts at urgent data.
TEST_CASE("net: input is not lost to a read that wrongly returns EAGAIN") {
  SocketHost host(nullptr);
  SinkTransport server(host);
  TestClient client = server.connect();
  fails_next_read = true;
  client.send("?");
  CHECK(client.read(1) == "!");
  CHECK_FALSE(fails_next_read.exchange(false));
}

TEST_CASE("net: a request takes one read and one wait") {
  if (!net::is_tcp_inq_reliable()) return skip(kernel_lacks("a reliable TCP_INQ"));
  constexpr int kRequests = 200;
  SocketHost host(nullptr);
  SinkTransport server(host);
  TestClient client = server.connect();
  socket_reads = epoll_calls = 0;
  for (int i = 0; i < kRequests; ++i) {
    client.send("?");
    REQUIRE(client.read(1) == "!");
  }
  CHECK(socket_reads == kRequests);
  // The connection's start and its timer need turns too.
  CHECK(epoll_calls < kRequests * 3 / 2);
}

TEST_CASE("net: a request of the host does not overtake a task whose wake-up is late") {
  GatedTask task;
  SocketHost host(nullptr);
  SinkTransport server(host);
  const TestClient client = server.connect();
  const support::DeferredWakeups wakeups;
  server.loop.load()->post(task);
  server.drain(Deadline::max(), [] {});
  REQUIRE(eventually([&] { return server.has_closed.load(); }));
  CHECK(task.runs == 1);
}

TEST_CASE("net: a task that is posted while the loop falls asleep still runs") {
  constexpr int kPosts = 2000;
  std::vector<GatedTask> tasks(2);
  SocketHost host(nullptr);
  SinkTransport server(host);
  const TestClient client = server.connect();
  const auto post_repeatedly = [&](GatedTask& task) {
    for (int i = 0; i < kPosts && task.runs == i; ++i) {
      server.loop.load()->post(task);
      // Spinning lets the next post fall into the end of this task's turn.
      for (int spin = 0; spin < 100'000 && task.runs == i; ++spin) continue;
      eventually([&] { return task.runs != i; });
    }
  };
  std::thread other([&] { post_repeatedly(tasks[0]); });
  post_repeatedly(tasks[1]);
  other.join();
  for (const GatedTask& task : tasks) CHECK(task.runs == kPosts);
}

}  // namespace
}  // namespace kvhost::testing
