// The addresses that a transport gives to its clients, for this node and for the other members.
//
// Threads:   any.
#pragma once

#include <algorithm>
#include <cctype>
#include <string>
#include <string_view>

#include "kvhost/address.hpp"

namespace kvhost {

// Whether the text is one HOST:PORT that a client can connect to, and so not a wildcard.
inline bool is_reachable_address(std::string_view text) {
  const auto address = Address::parse(text);
  const auto is_valid = [](unsigned char c) {
    return std::isalnum(c) != 0 ||
           std::string_view(".-_:%").find(static_cast<char>(c)) != std::string_view::npos;
  };
  return address && address->port != 0 && address->to_string() == text &&
         address->host.find_first_not_of("0.:") != std::string::npos &&
         std::all_of(address->host.begin(), address->host.end(), is_valid);
}

// If `address` listens on all interfaces, it gets the host of `other`, such as a member's address
// for its peers.
inline std::string replace_wildcard(std::string address, std::string_view other) {
  if (address.starts_with("0.0.0.0:") || address.starts_with("[::]:") || address.starts_with(':')) {
    address.replace(0, address.rfind(':'), other.substr(0, other.rfind(':')));
  }
  return address;
}

}  // namespace kvhost
