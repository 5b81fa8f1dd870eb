// Feeds arbitrary bytes to the parser of the PROXY protocol, whole and as a connection receives
// them in pieces.
#include <algorithm>
#include <cstdint>
#include <string>
#include <string_view>

#include "fuzz/property.hpp"
#include "kvhost/address.hpp"
#include "kvhost/net/trusted_proxies.hpp"
#include "proxy_header.hpp"

namespace kvhost::net {
namespace {

using fuzz::require;

bool is_incomplete(const Result<ProxyHeader>& header) { return header && header->length == 0; }

// A connection parses all that it has after each read, until the header is complete or invalid.
Result<ProxyHeader> parse_in_pieces(std::string_view bytes, std::size_t step) {
  for (std::size_t known = 0;;) {
    const std::size_t count = std::min(known + step, bytes.size());
    Result<ProxyHeader> header = parse_proxy_header(bytes.substr(0, count));
    require(!header || header->length == 0 || header->length > known,
            "a header does not end within the bytes that were incomplete");
    if (!is_incomplete(header) || count == bytes.size()) return header;
    known = count;
  }
}

void check_client(const std::string& client) {
  const Result<Address> address = Address::parse(client);
  require(address && address->to_string() == client, "the client is HOST:PORT");
  const std::string family = client.starts_with('[') ? "TCP6 " : "TCP4 ";
  const auto again = parse_proxy_header("PROXY " + family + address->host + " " + address->host +
                                        " " + std::to_string(address->port) + " 1\r\n");
  require(again && again->client == client, "a client has one spelling");
  require(!Address::parse(client_behind("192.0.2.1:1", client))->is_loopback(),
          "a remote proxy cannot name a local client");
}

void check_header(std::string_view bytes) {
  const Result<ProxyHeader> whole = parse_proxy_header(bytes);
  for (const std::size_t step : {1U, 7U, 100U}) {
    const Result<ProxyHeader> split = parse_in_pieces(bytes, step);
    require(split.status().code() == whole.status().code() &&
                (!whole || (split->length == whole->length && split->client == whole->client)),
            "a split input gives the same result");
  }
  if (!whole) return require(whole.error().code() == StatusCode::PROTOCOL_ERROR, "the error code");
  require(whole->length <= std::min(bytes.size(), kMaxProxyHeaderBytes),
          "the header is within the input and the limit");
  require(whole->length != 0 || (bytes.size() < kMaxProxyHeaderBytes && whole->client.empty()),
          "an incomplete header is short and names no client");
  if (!whole->client.empty()) check_client(whole->client);
}

}  // namespace
}  // namespace kvhost::net

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  kvhost::net::check_header({reinterpret_cast<const char*>(data), size});
  return 0;
}
