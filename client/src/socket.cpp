#include "socket.hpp"

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <memory>
#include <system_error>

#include "kvhost/address.hpp"
#include "kvhost/detail/connect_any.hpp"

namespace kvhost::client {

namespace {

std::string system_text(int number) { return std::generic_category().message(number); }

Status failed(const std::string& what) { return {StatusCode::CONNECTION_FAILED, what}; }

Result<Address> split(const std::string& endpoint) {
  if (const std::size_t scheme = endpoint.find("://"); scheme != std::string::npos) {
    return Status(StatusCode::INVALID_ARGUMENT, "endpoint \"" + endpoint +
                                                    "\": expected HOST:PORT, not a URL; remove \"" +
                                                    endpoint.substr(0, scheme + 3) + "\"");
  }
  auto parts = Address::parse(endpoint);
  if (!parts) {
    return Status(StatusCode::INVALID_ARGUMENT,
                  "endpoint \"" + endpoint + "\": expected HOST:PORT, such as 127.0.0.1:9090");
  }
  if (parts->host.empty()) parts->host = "127.0.0.1";
  return parts;
}

// Waits until the socket is ready for `events`.
Status wait_for(int descriptor, short events, Socket::Deadline deadline) {
  for (;;) {
    pollfd one{descriptor, events, 0};
    const int ready = ::poll(&one, 1, poll_timeout(deadline));
    if (ready > 0) return {};
    if (ready < 0 && errno != EINTR) return failed("poll: " + system_text(errno));
    if (ready == 0 && std::chrono::steady_clock::now() >= deadline) return failed("timed out");
  }
}

}  // namespace

int poll_timeout(Socket::Deadline deadline) {
  const auto left = deadline - std::chrono::steady_clock::now();
  const auto rounded = std::chrono::ceil<std::chrono::milliseconds>(left).count();
  return static_cast<int>(std::clamp<int64_t>(rounded, 0, 3'600'000));
}

Socket::~Socket() {
  if (descriptor_ >= 0) ::close(descriptor_);
}

Result<Socket> Socket::connect(const std::string& endpoint, const Tls* tls, Deadline deadline) {
  KVHOST_TRY_ASSIGN(const auto parts, split(endpoint));
  auto connected = detail::connect_any(parts, deadline);
  if (!connected) return connected.error().with_context(endpoint);
  Socket socket(connected->release());
  const int on = 1;
  ::setsockopt(socket.descriptor(), IPPROTO_TCP, TCP_NODELAY, &on, sizeof(on));
  socket.link_ = tls == nullptr ? std::make_unique<Link>(socket.descriptor())
                                : tls->link(parts.host, socket.descriptor());
  KVHOST_TRY(socket.shake_hands(deadline).with_context(endpoint));
  return socket;
}

Status Socket::shake_hands(Deadline deadline) const {
  for (;;) {
    KVHOST_TRY_ASSIGN(const bool is_done, link_->handshake());
    if (is_done) return {};
    KVHOST_TRY(wait_for(descriptor_, link_->has_unsent() ? POLLOUT : POLLIN, deadline));
  }
}

Status Socket::send_all(std::string_view bytes, Deadline deadline) const {
  while (!bytes.empty() || link_->has_unsent()) {
    KVHOST_TRY_ASSIGN(const std::size_t sent, link_->send(bytes));
    bytes.remove_prefix(sent);
    if (sent == 0) KVHOST_TRY(wait_for(descriptor_, POLLOUT, deadline));
  }
  return {};
}

Result<std::string> Socket::receive_some(Deadline deadline) const {
  std::string bytes;
  for (;;) {
    KVHOST_TRY(link_->receive(bytes));
    if (!bytes.empty()) return bytes;
    KVHOST_TRY(wait_for(descriptor_, POLLIN, deadline));
  }
}

Result<std::size_t> Link::send(std::string_view bytes) {
  const ssize_t sent = ::send(descriptor_, bytes.data(), bytes.size(), MSG_NOSIGNAL);
  if (sent < 0 && errno != EAGAIN && errno != EINTR) return failed("send: " + system_text(errno));
  return static_cast<std::size_t>(std::max<ssize_t>(sent, 0));
}

Status Link::receive(std::string& into) {
  std::array<char, 64 << 10> buffer;
  const ssize_t got = ::recv(descriptor_, buffer.data(), buffer.size(), 0);
  if (got == 0) return failed("the node closed the connection");
  if (got < 0) return errno == EAGAIN || errno == EINTR ? Status() : failed(system_text(errno));
  into.append(buffer.data(), static_cast<std::size_t>(got));
  return {};
}

}  // namespace kvhost::client
