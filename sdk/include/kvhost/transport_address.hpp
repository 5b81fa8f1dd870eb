// Which address a client is sent to if a node serves one transport both with and without TLS.
//
// Such a node publishes its first listener under the transport's name, and its first listener of
// the other kind as NAME-tls or NAME-plain.
//
// Threads:   any.
#pragma once

#include <string>
#include <vector>

#include "kvhost/shard_map.hpp"

namespace kvhost {

inline std::string alternate_name(const std::string& transport, bool uses_tls) {
  return transport + (uses_tls ? "-tls" : "-plain");
}

// Empty if the node does not have the transport.
inline std::string address_for(const ShardNode& node, const std::string& transport, bool uses_tls) {
  const std::string alternate = node.address(alternate_name(transport, uses_tls));
  return alternate.empty() ? node.address(transport) : alternate;
}

// Of the nodes that have the transport, in order.
inline std::vector<std::string> addresses_for(const Shard& shard, const std::string& transport,
                                              bool uses_tls) {
  std::vector<std::string> all;
  for (const ShardNode& node : shard.nodes) {
    if (node.addresses.contains(transport)) all.push_back(address_for(node, transport, uses_tls));
  }
  return all;
}

// Returns `status`, in which ShardRedirect::of() finds the address that suits the client.
inline Status redirect_for(const Status& status, const std::string& transport, bool uses_tls) {
  const auto alternate = ShardRedirect::of(status, alternate_name(transport, uses_tls));
  return alternate ? status.with(KVH_DETAIL_ADDRESS + transport, alternate->address) : status;
}

}  // namespace kvhost
