// How fast a server that does nothing looks to redis-benchmark: it counts requests and answers each
// with +PONG. What it reaches beside redis-server is the client's own limit.
//
//   bench_resp_null PORT        bench/redis_benchmark.py BUILD --null bench_resp_null runs it
//
// RESP_NULL_WAIT says how it waits, which the client pays for when it sends: `sleep` in epoll (the
// default); `spin` on epoll, so that nobody has to wake it; `sweep` over the sockets, so that not
// even epoll has to be told.
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/epoll.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstdlib>
#include <iostream>
#include <kvhost/listen.hpp>
#include <string>
#include <string_view>
#include <vector>

namespace {

void watch(int poller, int socket) {
  epoll_event event{};
  event.events = EPOLLIN;
  event.data.fd = socket;
  ::epoll_ctl(poller, EPOLL_CTL_ADD, socket, &event);
}

int accept(int listener) {
  const int client = ::accept(listener, nullptr, nullptr);
  const int on = 1;
  ::setsockopt(client, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
  return client;
}

// False when the client has gone.
bool answer(int socket) {
  static std::array<char, 1 << 16> input;
  static std::string replies;
  const ssize_t got = ::recv(socket, input.data(), input.size(), MSG_DONTWAIT);
  if (got <= 0) return got < 0 && errno == EAGAIN;
  const std::string_view text(input.data(), static_cast<std::size_t>(got));
  // Of what redis-benchmark sends only the beginning of a request has a star; inline requests have
  // none.
  auto requests = std::count(text.begin(), text.end(), '*');
  if (text == "PING\r\n" || text.starts_with("PING\r\nPING")) {
    requests = std::count(text.begin(), text.end(), '\n');
  }
  // It asks for two settings first, as pairs.
  const bool is_setting = text.find("CONFIG") != std::string_view::npos;
  replies.clear();
  for (; requests > 0; --requests)
    replies += is_setting ? "*2\r\n$0\r\n\r\n$0\r\n\r\n" : "+PONG\r\n";
  return replies.empty() || ::send(socket, replies.data(), replies.size(), MSG_NOSIGNAL) > 0;
}

[[noreturn]] void serve(int listener, std::string_view wait) {
  const kvhost::ScopedFd poller(::epoll_create1(0));
  watch(poller.get(), listener);
  std::vector<int> clients;
  const auto has_gone = [](int socket) { return !answer(socket) && ::close(socket) == 0; };
  std::array<epoll_event, 256> events;
  for (;;) {
    const bool sleeps = wait == "sleep" || clients.empty();
    const int count = ::epoll_wait(poller.get(), events.data(), events.size(), sleeps ? -1 : 0);
    for (int i = 0; i < count; ++i) {
      const int socket = events[static_cast<std::size_t>(i)].data.fd;
      if (socket == listener) {
        clients.push_back(accept(listener));
        if (wait != "sweep") watch(poller.get(), clients.back());
      } else if (has_gone(socket)) {
        std::erase(clients, socket);
      }
    }
    if (wait == "sweep") std::erase_if(clients, has_gone);
  }
}

}  // namespace

int main(int argc, char** argv) {
  if (argc != 2) {
    std::cerr << "usage: " << argv[0] << " PORT\n";
    return 64;
  }
  const auto listener = kvhost::listen_on("127.0.0.1:" + std::string(argv[1]));
  if (!listener) {
    std::cerr << listener.error().to_string() << "\n";
    return 1;
  }
  const char* const wait = std::getenv("RESP_NULL_WAIT");
  serve(listener->fd.get(), wait == nullptr ? "sleep" : wait);
}
