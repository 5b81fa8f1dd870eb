// Listening on an address, as options write it: for every plugin that has a port of its own.
//
//   KVHOST_TRY_ASSIGN(kvhost::ListeningSocket socket, kvhost::listen_on(listen_));
//   address_ = socket.address;   // for addresses(): "127.0.0.1:7070", with the real port
//
// An event loop that wants the descriptor for itself takes fd.release().
//
// Threads:   any; resolving a name may block.
// Lifetime:  values; a ScopedFd closes its descriptor.
// Errors:    INVALID_ARGUMENT (no address, an unknown host, not of this machine, a port that this
//            user may not take), ADDRESS_IN_USE, IO_ERROR. They name the address and the remedy.
#pragma once

#include <netdb.h>
#include <netinet/in.h>
#include <sys/socket.h>
#include <unistd.h>

#include <cerrno>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <system_error>
#include <utility>

#include "kvhost/address.hpp"
#include "kvhost/result.hpp"

namespace kvhost {

// Owns a file descriptor: a socket, an eventfd, an epoll.
class ScopedFd {
 public:
  ScopedFd() = default;
  explicit ScopedFd(int fd) : fd_(fd) {}
  ScopedFd(ScopedFd&& other) noexcept : fd_(other.release()) {}
  ScopedFd& operator=(ScopedFd&& other) noexcept {
    reset(other.release());
    return *this;
  }
  ~ScopedFd() { reset(); }

  int get() const { return fd_; }  // -1: none
  bool is_open() const { return fd_ >= 0; }
  int release() { return std::exchange(fd_, -1); }
  void reset(int fd = -1) {
    if (is_open()) ::close(fd_);
    fd_ = fd;
  }

 private:
  int fd_ = -1;
};

struct ListeningSocket {
  ScopedFd fd;          // non-blocking, closed on exec
  std::string address;  // in numbers, with the real port
  bool is_v6 = false;
};

namespace detail {

struct AddressListEnd {
  void operator()(addrinfo* list) const { ::freeaddrinfo(list); }
};

// `get` is getsockname or getpeername. Empty where the socket has no such address, or has it no
// more.
template <typename Get>
std::string address_by(Get get, int socket) {
  sockaddr_storage address{};
  auto* const raw = reinterpret_cast<sockaddr*>(&address);
  socklen_t size = sizeof(address);
  char host[NI_MAXHOST];
  char port[NI_MAXSERV];
  if (get(socket, raw, &size) != 0 ||
      ::getnameinfo(raw, size, host, sizeof(host), port, sizeof(port),
                    NI_NUMERICHOST | NI_NUMERICSERV) != 0) {
    return {};
  }
  const bool is_v6 = address.ss_family == AF_INET6;
  return (is_v6 ? "[" + std::string(host) + "]:" : std::string(host) + ":") + port;
}

// 0, or the errno that tells why not.
inline int listen_at(const addrinfo& address, ScopedFd& socket) {
  socket.reset(::socket(address.ai_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0));
  const int on = 1;
  const int off = 0;
  const bool is_v6 = address.ai_family == AF_INET6;
  const bool is_listening =
      socket.is_open() &&
      // A node that starts again gets its port although old connections linger.
      ::setsockopt(socket.get(), SOL_SOCKET, SO_REUSEADDR, &on, sizeof(on)) == 0 &&
      (!is_v6 || ::setsockopt(socket.get(), IPPROTO_IPV6, IPV6_V6ONLY, &off, sizeof(off)) == 0) &&
      ::bind(socket.get(), address.ai_addr, address.ai_addrlen) == 0 &&
      ::listen(socket.get(), SOMAXCONN) == 0;
  return is_listening ? 0 : errno;
}

}  // namespace detail

// "127.0.0.1:7070" or "[::1]:7070": the socket's own address, and that of whom it is connected to.
inline std::string local_address(int socket) { return detail::address_by(&::getsockname, socket); }
inline std::string peer_address(int socket) { return detail::address_by(&::getpeername, socket); }

// Without a host it is every IPv4 address; [::] is every address of both kinds. `family`: AF_INET
// for who cannot do with IPv6.
inline Result<ListeningSocket> listen_on(const std::string& address, int family = AF_UNSPEC) {
  KVHOST_TRY_ASSIGN(const Address parts, Address::parse(address));
  const auto failed = [&](StatusCode code, const std::string& why) {
    return Status(code, "cannot listen on " + address + ": " + why);
  };
  addrinfo hints{};
  hints.ai_family = family;
  hints.ai_socktype = SOCK_STREAM;
  addrinfo* found = nullptr;
  const char* const host = parts.host.empty() ? "0.0.0.0" : parts.host.c_str();
  const int unknown = ::getaddrinfo(host, std::to_string(parts.port).c_str(), &hints, &found);
  const std::unique_ptr<addrinfo, detail::AddressListEnd> list(found);
  if (unknown != 0) {
    // The name server may be unreachable only while the machine boots.
    return failed(unknown == EAI_AGAIN || unknown == EAI_SYSTEM ? StatusCode::IO_ERROR
                                                                : StatusCode::INVALID_ARGUMENT,
                  std::string("cannot resolve the host name: ") + ::gai_strerror(unknown));
  }
  ListeningSocket made;
  int error = 0;
  for (const addrinfo* at = found; at != nullptr && error != EADDRINUSE; at = at->ai_next) {
    error = detail::listen_at(*at, made.fd);
    if (error != 0) continue;
    made.address = local_address(made.fd.get());
    made.is_v6 = at->ai_family == AF_INET6;
    return made;
  }
  const std::string why = std::generic_category().message(error);
  switch (error) {
    case EADDRINUSE:
      return failed(StatusCode::ADDRESS_IN_USE, why);
    case EADDRNOTAVAIL:
      // Not a configuration error, because a service manager must try again.
      return failed(StatusCode::IO_ERROR,
                    why + "; wait until its interface is up, or choose an address of this machine");
    case EAFNOSUPPORT:
      return failed(StatusCode::INVALID_ARGUMENT, why + "; choose an address of this machine");
    case EACCES:
      return failed(StatusCode::INVALID_ARGUMENT,
                    why + "; choose a port that this user is allowed to bind");
    default:
      return failed(StatusCode::IO_ERROR, why);
  }
}

}  // namespace kvhost
