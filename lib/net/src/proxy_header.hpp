// Parses the header of HAProxy's PROXY protocol, versions 1 and 2, with which a proxy names its
// client at the start of a connection.
//
// Threads:   any; pure.
// Errors:    PROTOCOL_ERROR, as soon as the bytes cannot begin a valid header.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>

#include "kvhost/result.hpp"

namespace kvhost::net {

// A header of version 2 can have extensions, which are skipped.
inline constexpr std::size_t kMaxProxyHeaderBytes = 4096;

struct ProxyHeader {
  std::size_t length = 0;  // 0 if the header is incomplete
  std::string client{};    // HOST:PORT; empty if the proxy speaks for itself, as in a health check
};

Result<ProxyHeader> parse_proxy_header(std::string_view bytes);

}  // namespace kvhost::net
