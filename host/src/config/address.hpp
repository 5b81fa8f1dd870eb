// Addresses to listen on or connect to: "127.0.0.1:8080", "[::1]:8080", "node2:10002", ":8080".
//
// Threads:   any; pure functions.
#pragma once

#include <string_view>

#include "kvhost/address.hpp"

namespace kvhost::host {

// Address::parse(), but it also validates the host, and ":8080" gets the host 0.0.0.0.
// Errors: INVALID_ARGUMENT, with what is wrong about the text.
Result<Address> parse_address(std::string_view text);

}  // namespace kvhost::host
