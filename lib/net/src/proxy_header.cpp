#include "proxy_header.hpp"

#include <arpa/inet.h>

#include <array>
#include <optional>
#include <vector>

#include "kvhost/address.hpp"

namespace kvhost::net {
namespace {

constexpr std::string_view kTextSignature = "PROXY ";
constexpr std::size_t kMaxTextBytes = 107;
constexpr std::string_view kBinarySignature("\r\n\r\n\0\r\nQUIT\n", 12);
constexpr std::size_t kBinaryHeadBytes = 16;

Status malformed_header(const std::string& what) {
  return {StatusCode::PROTOCOL_ERROR, "its header of the PROXY protocol " + what};
}

std::string host_text(int family, const void* address) {
  std::array<char, INET6_ADDRSTRLEN> text{};
  const std::string_view host = ::inet_ntop(family, address, text.data(), text.size());
  // A proxy on an IPv6 socket spells IPv4 clients this way.
  constexpr std::string_view kMapped = "::ffff:";
  const bool is_mapped = host.starts_with(kMapped) && host.find('.') != std::string_view::npos;
  return std::string(host.substr(is_mapped ? kMapped.size() : 0));
}

std::optional<Address> text_endpoint(int family, std::string_view host, std::string_view port) {
  in6_addr address{};
  const Result<Address> parsed = Address::parse(":" + std::string(port));
  if (!parsed || !parsed->host.empty() ||
      ::inet_pton(family, std::string(host).c_str(), &address) != 1) {
    return std::nullopt;
  }
  return Address{host_text(family, &address), parsed->port};
}

// "PROXY TCP4 SOURCE DESTINATION SOURCE_PORT DESTINATION_PORT\r\n"
Result<ProxyHeader> parse_text_header(std::string_view bytes) {
  const std::size_t end = bytes.substr(0, kMaxTextBytes).find('\n');
  if (end == std::string_view::npos) {
    if (bytes.size() < kMaxTextBytes) return ProxyHeader();
    return malformed_header("is too long");
  }
  std::string_view line = bytes.substr(0, end);
  if (!line.ends_with('\r') || line.find('\0') != std::string_view::npos) {
    return malformed_header("is not a line of text that ends with CRLF");
  }
  line.remove_suffix(1);
  std::vector<std::string_view> words;
  for (std::size_t at = 0; at <= line.size(); at += words.back().size() + 1) {
    words.push_back(line.substr(at, line.find(' ', at) - at));
  }
  if (words[1] == "UNKNOWN") return ProxyHeader{end + 1};
  if (words.size() != 6 || (words[1] != "TCP4" && words[1] != "TCP6")) {
    return malformed_header("is malformed");
  }
  const int family = words[1] == "TCP4" ? AF_INET : AF_INET6;
  const std::optional<Address> source = text_endpoint(family, words[2], words[4]);
  if (!source || !text_endpoint(family, words[3], words[5])) {
    return malformed_header("has an invalid address");
  }
  return ProxyHeader{end + 1, source->to_string()};
}

// The signature, a version and command, a family and transport, the length of the rest, and then
// the source and destination addresses and their ports. Numbers are big-endian.
Result<ProxyHeader> parse_binary_header(std::string_view bytes) {
  if (bytes.size() < kBinaryHeadBytes) return ProxyHeader();
  const auto byte_at = [&](std::size_t at) { return static_cast<uint8_t>(bytes[at]); };
  const auto number_at = [&](std::size_t at) {
    return static_cast<uint16_t>(byte_at(at) << 8 | byte_at(at + 1));
  };
  constexpr uint8_t kLocal = 0x20;
  constexpr uint8_t kProxy = 0x21;
  constexpr uint8_t kTcp4 = 0x11;
  constexpr uint8_t kTcp6 = 0x21;
  constexpr uint8_t kUnixStream = 0x31;
  const uint8_t command = byte_at(12);
  const uint8_t protocol = byte_at(13);
  const std::size_t length = kBinaryHeadBytes + number_at(14);
  if (command != kLocal && command != kProxy) return malformed_header("has an unknown version");
  if (length > kMaxProxyHeaderBytes) return malformed_header("is too long");
  if (bytes.size() < length) return ProxyHeader();
  if (command == kLocal || protocol == 0 || protocol == kUnixStream) return ProxyHeader{length};
  const std::size_t address_bytes = protocol == kTcp4 ? 4 : 16;
  const std::size_t ports_at = kBinaryHeadBytes + 2 * address_bytes;
  if ((protocol != kTcp4 && protocol != kTcp6) || length < ports_at + 4) {
    return malformed_header("has no TCP addresses");
  }
  in6_addr source{};
  bytes.copy(reinterpret_cast<char*>(&source), address_bytes, kBinaryHeadBytes);
  const Address client{host_text(protocol == kTcp4 ? AF_INET : AF_INET6, &source),
                       number_at(ports_at)};
  return ProxyHeader{length, client.to_string()};
}

}  // namespace

Result<ProxyHeader> parse_proxy_header(std::string_view bytes) {
  if (bytes.starts_with(kTextSignature)) return parse_text_header(bytes);
  if (bytes.starts_with(kBinarySignature)) return parse_binary_header(bytes);
  if (kTextSignature.starts_with(bytes) || kBinarySignature.starts_with(bytes))
    return ProxyHeader();
  return malformed_header("is missing, although trusted_proxies lists its address");
}

}  // namespace kvhost::net
