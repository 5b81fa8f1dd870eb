// The RESP component on a free port of this process, in front of a FakeStore; and a client that
// says what the test says.
//
// Threads:   one; the component brings its own.
// Lifetime:  the component stops in its destructor.
#pragma once

#include <poll.h>

#include <catch2/catch.hpp>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "kvhost/listen.hpp"
#include "net/resp_transport.hpp"
#include "support/fake_store.hpp"
#include "unit/net/socket_host.hpp"

namespace kvhost::testing {

constexpr int kPatienceMs = 20'000;

class RespServer {
 public:
  explicit RespServer(const std::string& output_limit = "64MiB",
                      Completion completion = Completion::kAtOnce)
      : store(completion), host_(store.table()) {
    const FakeConfig config(resp::kRespOptions,
                            {{"listen", "127.0.0.1:0"}, {"output_limit", output_limit}});
    Context context(host_.table());
    auto made = resp::RespTransport::create(context, Config(config.table()));
    REQUIRE(made);
    transport_ = std::move(*made);
    REQUIRE(transport_->start().is_ok());
  }
  resp::RespTransport& transport() { return *transport_; }

  FakeStore store;

 private:
  SocketHost host_;
  std::unique_ptr<resp::RespTransport> transport_;
};

class Peer {
 public:
  explicit Peer(RespServer& server) : socket_(::socket(AF_INET, SOCK_STREAM, 0)) {
    // The kernel shall hold little of what is on its way.
    const int small = 64 << 10;
    ::setsockopt(socket_.get(), SOL_SOCKET, SO_SNDBUF, &small, sizeof small);
    ::setsockopt(socket_.get(), SOL_SOCKET, SO_RCVBUF, &small, sizeof small);
    sockaddr_in address{};
    address.sin_family = AF_INET;
    address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    address.sin_port = htons(Address::parse(server.transport().addresses().at(0))->port);
    REQUIRE(::connect(socket_.get(), reinterpret_cast<const sockaddr*>(&address), sizeof address) ==
            0);
  }

  // False when the server takes no more.
  bool send(std::string_view bytes) {
    while (!bytes.empty()) {
      pollfd one{socket_.get(), POLLOUT, 0};
      if (::poll(&one, 1, kPatienceMs) <= 0) return false;
      const ssize_t put =
          ::send(socket_.get(), bytes.data(), bytes.size(), MSG_NOSIGNAL | MSG_DONTWAIT);
      if (put < 0) return false;
      bytes.remove_prefix(static_cast<std::size_t>(put));
    }
    return true;
  }
  // So many bytes, or what there is to the end.
  std::string take(std::size_t count) {
    std::string taken(count, '\0');
    std::size_t at = 0;
    while (at < count) {
      pollfd one{socket_.get(), POLLIN, 0};
      if (::poll(&one, 1, kPatienceMs) <= 0) break;
      const ssize_t got = ::recv(socket_.get(), taken.data() + at, count - at, 0);
      if (got <= 0) break;
      at += static_cast<std::size_t>(got);
    }
    taken.resize(at);
    return taken;
  }
  void close() { socket_.reset(); }

 private:
  ScopedFd socket_;
};

}  // namespace kvhost::testing
