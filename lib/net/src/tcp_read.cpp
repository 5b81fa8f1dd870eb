#include "tcp_read.hpp"

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <sys/socket.h>

#include <array>
#include <cerrno>
#include <cstring>

#include "kvhost/listen.hpp"

namespace kvhost::net {
namespace {

// The socket connects to itself, so the probe opens no listening port. With SO_REUSEADDR, its
// TIME_WAIT does not keep a listener from that port.
bool probe_tcp_inq() {
  constexpr int kPatienceMs = 200;
  const ScopedFd socket(::socket(AF_INET, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0));
  const int fd = socket.get();
  const auto await = [fd](short event) {
    pollfd one{fd, event, 0};
    return ::poll(&one, 1, kPatienceMs) == 1;
  };
  sockaddr_in own{.sin_family = AF_INET, .sin_addr = {htonl(INADDR_LOOPBACK)}};
  auto* const address = reinterpret_cast<sockaddr*>(&own);
  socklen_t size = sizeof(own);
  const int on = 1;
  std::array<char, 2> bytes{};
  const bool has_ended = ::setsockopt(fd, IPPROTO_TCP, TCP_INQ, &on, sizeof(on)) == 0 &&
                         ::setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof(on)) == 0 &&
                         ::bind(fd, address, size) == 0 && ::getsockname(fd, address, &size) == 0 &&
                         (::connect(fd, address, size) == 0 || errno == EINPROGRESS) &&
                         await(POLLOUT) && ::send(fd, bytes.data(), 1, MSG_NOSIGNAL) == 1 &&
                         ::shutdown(fd, SHUT_WR) == 0 && await(POLLRDHUP);
  if (!has_ended) return false;
  const TcpRead last = read_tcp(fd, bytes);
  return last.count == 1 && !last.is_drained;
}

}  // namespace

bool is_tcp_inq_reliable() {
  static const bool is_reliable = probe_tcp_inq();
  return is_reliable;
}

TcpRead read_tcp(int descriptor, std::span<char> into) {
  iovec buffer{into.data(), into.size()};
  alignas(cmsghdr) std::array<char, CMSG_SPACE(sizeof(int))> control;
  msghdr message{.msg_iov = &buffer,
                 .msg_iovlen = 1,
                 .msg_control = control.data(),
                 .msg_controllen = control.size()};
  const ssize_t count = ::recvmsg(descriptor, &message, 0);
  const cmsghdr* const header = count > 0 ? CMSG_FIRSTHDR(&message) : nullptr;
  if (header == nullptr || header->cmsg_type != TCP_CM_INQ) return {count, false};
  int left = 0;
  std::memcpy(&left, CMSG_DATA(header), sizeof(left));
  return {count, left == 0};
}

}  // namespace kvhost::net
