// Network addresses in the form that options use: "127.0.0.1:7070", "[::1]:7070", "node2:7070" or
// ":7070". Nothing here resolves a name or opens a socket; see listen.hpp for that.
//
// Threads:   any.
// Errors:    INVALID_ARGUMENT, with the text and the expected form.
#pragma once

#include <algorithm>
#include <charconv>
#include <cstdint>
#include <string>
#include <string_view>
#include <system_error>

#include "kvhost/result.hpp"

namespace kvhost {

struct Address {
  std::string host;  // without brackets; empty if the text has only a port
  uint16_t port = 0;

  // Checks the port, but leaves the host to the resolver.
  static Result<Address> parse(std::string_view text) {
    const auto colon = text.rfind(':');
    const char* const end = text.data() + text.size();
    Address address;
    const bool is_url = text.find("://") != std::string_view::npos;
    if (colon != std::string_view::npos && !is_url) {
      const auto parsed = std::from_chars(text.data() + colon + 1, end, address.port);
      if (parsed.ec == std::errc() && parsed.ptr == end) {
        std::string_view host = text.substr(0, colon);
        if (host.starts_with('[') && host.ends_with(']')) host = host.substr(1, host.size() - 2);
        address.host = host;
        return address;
      }
    }
    return Status(
        StatusCode::INVALID_ARGUMENT,
        "address \"" + std::string(text) +
            "\": expected HOST:PORT, such as 127.0.0.1:7070, with a port from 0 to 65535");
  }

  // The inverse of parse(). An IPv6 address gets its brackets.
  std::string to_string() const {
    const bool is_v6 = host.find(':') != std::string::npos;
    return (is_v6 ? "[" + host + "]" : host) + ":" + std::to_string(port);
  }

  // Whether the host is localhost, ::1 or a numeric address in 127.0.0.0/8.
  bool is_loopback() const {
    if (host == "localhost" || host == "::1") return true;
    // A socket that listens on [::] shows its IPv4 clients with this prefix.
    const std::string_view v4 = std::string_view(host).substr(host.starts_with("::ffff:") ? 7 : 0);
    return v4.starts_with("127.") && std::count(v4.begin(), v4.end(), '.') == 3 &&
           v4.find_first_not_of("0123456789.") == std::string::npos;
  }
};

}  // namespace kvhost
