#include "config/address.hpp"

#include <algorithm>
#include <string>

namespace kvhost::host {
namespace {

Status wrong(std::string text) { return {StatusCode::INVALID_ARGUMENT, std::move(text)}; }

Status bad_port(std::string_view text) {
  return wrong("\"" + std::string(text) + "\" is not a port number from 0 to 65535");
}

bool is_host_character(char c) {
  return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') || c == '.' ||
         c == '-' || c == '_';
}

// An IPv6 address either has eight groups or abbreviates some with "::".
bool resembles_ipv6(std::string_view text) {
  return text.find("::") != std::string_view::npos || std::ranges::count(text, ':') >= 7;
}

Status check_bracketed_host(std::string_view text) {
  const auto close = text.find(']');
  if (close == std::string_view::npos) return wrong("the \"]\" is missing");
  const auto host = text.substr(1, close - 1);
  const auto is_valid = [](char c) { return is_host_character(c) || c == ':' || c == '%'; };
  if (host.find(':') == std::string_view::npos || !std::ranges::all_of(host, is_valid)) {
    return wrong("invalid IPv6 address in brackets");
  }
  if (!text.substr(close + 1).starts_with(':')) return wrong("the port is missing");
  return text.rfind(':') == close + 1 ? Status() : bad_port(text.substr(close + 2));
}

Status check_plain_host(std::string_view text) {
  const auto colon = text.rfind(':');
  if (colon == std::string_view::npos) {
    const bool is_port = !text.empty() && text.find_first_not_of("0123456789") == text.npos;
    return wrong(is_port ? "the host is missing" : "the port is missing");
  }
  const std::string host(text.substr(0, colon));
  if (host.find(':') != std::string::npos) {
    if (!resembles_ipv6(text)) return wrong("it has more than one \":\"");
    return wrong("an IPv6 address must be in brackets: \"[" + host + "]:PORT\"");
  }
  if (std::ranges::all_of(host, is_host_character)) return {};
  return wrong("\"" + host + "\" is not a valid host name");
}

}  // namespace

Result<Address> parse_address(std::string_view text) {
  if (const auto scheme = text.find("://"); scheme != std::string_view::npos) {
    return wrong("an address is HOST:PORT, not a URL; remove \"" +
                 std::string(text.substr(0, scheme + 3)) + "\"");
  }
  KVHOST_TRY(text.starts_with('[') ? check_bracketed_host(text) : check_plain_host(text));
  auto address = Address::parse(text);
  if (!address) return bad_port(text.substr(text.rfind(':') + 1));
  if (address->host.empty()) address->host = "0.0.0.0";
  return address;
}

}  // namespace kvhost::host
