// The networks whose connections come from a proxy, and what such a proxy may say about its client.
//
// Threads:   a value.
// Errors:    INVALID_ARGUMENT, with the text that is not an address or a network.
#pragma once

#include <array>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "kvhost/result.hpp"

namespace kvhost::net {

class TrustedProxies {
 public:
  // Each entry is an IP address, or a network such as "10.0.0.0/8".
  static Result<TrustedProxies> parse(const std::vector<std::string>& entries);

  bool empty() const { return networks_.empty(); }
  // `peer` has the form HOST:PORT.
  bool contains(std::string_view peer) const;
  // The client of a request with this X-Forwarded-For that came from `peer`: the rightmost address
  // that is not a proxy's. Everything to its left is the client's own claim.
  Result<std::string> client_of(const std::string& peer, std::string_view forwarded_for) const;

 private:
  // An IPv4 address is mapped into IPv6.
  using Ip = std::array<uint8_t, 16>;
  struct Network {
    Ip address;
    std::size_t bits;
  };

  std::vector<Network> networks_;
};

// The address under which the node knows a `client` that `proxy` has named. The loopback address of
// another machine is that machine, so protected mode never takes it for a local client.
std::string client_behind(const std::string& proxy, const std::string& client);

}  // namespace kvhost::net
