#include "kvhost/datadir/peer_probe.hpp"

#include <netdb.h>
#include <sys/socket.h>

#include <memory>

#include "kvhost/listen.hpp"

namespace kvhost::host {

bool has_peer_stopped(const std::string& peer) {
  const auto address = Address::parse(peer);
  addrinfo hints{};
  hints.ai_socktype = SOCK_STREAM;
  addrinfo* found = nullptr;
  if (!address || ::getaddrinfo(address->host.c_str(), std::to_string(address->port).c_str(),
                                &hints, &found) != 0) {
    return false;
  }
  const std::unique_ptr<addrinfo, detail::AddressListEnd> list(found);
  for (const addrinfo* at = found; at != nullptr; at = at->ai_next) {
    const ScopedFd socket(::socket(at->ai_family, SOCK_STREAM | SOCK_CLOEXEC, 0));
    const timeval patience{1, 0};
    ::setsockopt(socket.get(), SOL_SOCKET, SO_SNDTIMEO, &patience, sizeof patience);
    if (::connect(socket.get(), at->ai_addr, at->ai_addrlen) == 0 || errno != ECONNREFUSED) {
      return false;
    }
  }
  return true;
}

}  // namespace kvhost::host
