#include "kvhost/net/trusted_proxies.hpp"

#include <arpa/inet.h>

#include <algorithm>
#include <charconv>
#include <optional>

#include "kvhost/address.hpp"

namespace kvhost::net {
namespace {

using IpBytes = std::array<uint8_t, 16>;
constexpr IpBytes kMappedPrefix = {0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0xFF, 0xFF};
constexpr std::size_t kMappedBytes = 12;

std::optional<IpBytes> parse_ip(const std::string& host) {
  IpBytes ip = kMappedPrefix;
  if (::inet_pton(AF_INET, host.c_str(), &ip[kMappedBytes]) == 1) return ip;
  if (::inet_pton(AF_INET6, host.c_str(), ip.data()) == 1) return ip;
  return std::nullopt;
}

// One spelling for each address, so that a client cannot multiply its limit on logins.
std::string ip_text(const IpBytes& ip) {
  const bool is_v4 = std::equal(ip.begin(), ip.begin() + kMappedBytes, kMappedPrefix.begin());
  std::array<char, INET6_ADDRSTRLEN> text{};
  return ::inet_ntop(is_v4 ? AF_INET : AF_INET6, &ip[is_v4 ? kMappedBytes : 0], text.data(),
                     text.size());
}

// Some proxies add the client's port.
std::optional<std::string> forwarded_address(std::string_view entry) {
  entry.remove_prefix(std::min(entry.find_first_not_of(" \t"), entry.size()));
  entry = entry.substr(0, entry.find_last_not_of(" \t") + 1);
  if (entry.starts_with('[') && entry.ends_with(']')) entry = entry.substr(1, entry.size() - 2);
  Address address{std::string(entry)};
  if (!parse_ip(address.host)) address = Address::parse(entry).value_or(Address());
  const std::optional<IpBytes> ip = parse_ip(address.host);
  if (!ip) return std::nullopt;
  return Address{ip_text(*ip), address.port}.to_string();
}

bool is_loopback_peer(const std::string& peer) {
  const Result<Address> address = Address::parse(peer);
  return address && address->is_loopback();
}

}  // namespace

Result<TrustedProxies> TrustedProxies::parse(const std::vector<std::string>& entries) {
  TrustedProxies proxies;
  for (const std::string& entry : entries) {
    const std::size_t slash = entry.find('/');
    const std::optional<IpBytes> ip = parse_ip(entry.substr(0, slash));
    const std::size_t most = entry.find(':') == std::string::npos ? 32 : 128;
    std::size_t bits = most;
    bool is_valid = ip.has_value();
    if (slash != std::string::npos) {
      const char* const end = entry.data() + entry.size();
      const auto parsed = std::from_chars(entry.data() + slash + 1, end, bits);
      is_valid = is_valid && parsed.ec == std::errc() && parsed.ptr == end && bits <= most;
    }
    if (!ip || !is_valid) {
      return Status(
          StatusCode::INVALID_ARGUMENT,
          "expected an IP address or a network such as \"10.0.0.0/8\", found \"" + entry + "\"");
    }
    proxies.networks_.push_back({*ip, bits + 128 - most});
  }
  return proxies;
}

bool TrustedProxies::contains(std::string_view peer) const {
  if (empty()) return false;
  const std::string host = Address::parse(peer).value_or(Address()).host;
  // A link-local address ends with its interface.
  const std::optional<IpBytes> ip = parse_ip(host.substr(0, host.find('%')));
  return ip && std::ranges::any_of(networks_, [&](const Network& network) {
           for (std::size_t bit = 0; bit < network.bits; ++bit) {
             if ((((*ip)[bit / 8] ^ network.address[bit / 8]) & (0x80U >> bit % 8)) != 0)
               return false;
           }
           return true;
         });
}

Result<std::string> TrustedProxies::client_of(const std::string& peer,
                                              std::string_view forwarded_for) const {
  std::string hop = peer;
  std::string client = peer;
  while (!forwarded_for.empty() && contains(hop)) {
    const std::size_t comma = forwarded_for.rfind(',');
    const std::string_view entry = forwarded_for.substr(comma + 1);
    forwarded_for = forwarded_for.substr(0, comma == std::string_view::npos ? 0 : comma);
    const std::optional<std::string> next = forwarded_address(entry);
    if (!next) {
      return Status(StatusCode::INVALID_ARGUMENT,
                    "the header X-Forwarded-For does not end with the client's IP address; make "
                    "the proxy append that address");
    }
    hop = *next;
    client = client_behind(client, hop);
  }
  return client;
}

std::string client_behind(const std::string& proxy, const std::string& client) {
  return is_loopback_peer(client) && !is_loopback_peer(proxy) ? proxy : client;
}

}  // namespace kvhost::net
