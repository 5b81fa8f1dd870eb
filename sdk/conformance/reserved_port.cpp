#include "reserved_port.hpp"

#include <arpa/inet.h>
#include <netinet/in.h>
#include <sys/socket.h>
#include <sys/un.h>

#include <fstream>
#include <string>
#include <utility>

namespace kvhost::conformance {
namespace {

// The result is closed if the address is taken.
template <typename SocketAddress>
ScopedFd bound_socket(int family, const SocketAddress& address) {
  ScopedFd socket(::socket(family, SOCK_STREAM | SOCK_CLOEXEC, 0));
  if (::bind(socket.get(), reinterpret_cast<const sockaddr*>(&address), sizeof(address)) != 0) {
    socket.reset();
  }
  return socket;
}

ScopedFd lock_port(uint16_t port) {
  const std::string name = '\0' + ("kvhost-port-" + std::to_string(port));
  sockaddr_un address{};
  address.sun_family = AF_UNIX;
  name.copy(address.sun_path, name.size());
  return bound_socket(AF_UNIX, address);
}

// Without SO_REUSEADDR, this also rejects a port that has connections in TIME_WAIT.
bool is_port_unused(uint16_t port) {
  sockaddr_in address{};
  address.sin_family = AF_INET;
  address.sin_port = htons(port);
  address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
  return bound_socket(AF_INET, address).is_open();
}

}  // namespace

ReservedPort reserve_port() {
  // These are the defaults of Linux, in case /proc/sys is hidden.
  uint16_t first = 32768;
  uint16_t last = 60999;
  std::ifstream("/proc/sys/net/ipv4/ip_local_port_range") >> first >> last;
  for (const bool wants_ephemeral : {false, true}) {
    // Servers rarely use the highest ports.
    for (uint16_t port = UINT16_MAX; port >= IPPORT_RESERVED; --port) {
      if ((port >= first && port <= last) != wants_ephemeral) continue;
      ScopedFd lock = lock_port(port);
      if (lock.is_open() && is_port_unused(port)) return {port, std::move(lock)};
    }
  }
  return {};
}

}  // namespace kvhost::conformance
