// Feeds arbitrary bytes to the code that finds a client behind proxies: as the value of
// X-Forwarded-For, which any plugin may pass, and as the header lines of an HTTP request.
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "fuzz/property.hpp"
#include "kvhost/address.hpp"
#include "kvhost/net/trusted_proxies.hpp"
#include "message/request_reader.hpp"

namespace kvhost::net {
namespace {

using fuzz::require;

void check_list(const std::string& list) {
  static const TrustedProxies proxies =
      TrustedProxies::parse({"10.0.0.0/8", "fd00::/9", "127.0.0.1"}).value();
  const auto client_of = [](const std::string& peer, std::string_view forwarded_for) {
    return proxies.client_of(peer, forwarded_for).value_or("");
  };
  for (const char* const peer : {"192.0.2.1:5", "[fd80::1]:5", "127.0.0.2:5"}) {
    require(client_of(peer, list) == peer, "an untrusted peer cannot change its address");
  }
  for (const std::string peer : {"10.0.0.1:5", "[fd00::1]:5", "127.0.0.1:5"}) {
    require(client_of(peer, list + ", 192.0.2.7, 10.0.0.2") == "192.0.2.7:0",
            "a client's own claims do not count");
    const Result<std::string> client = proxies.client_of(peer, list);
    if (!client) {
      require(client.error().code() == StatusCode::INVALID_ARGUMENT, "the error code");
      continue;
    }
    const Result<Address> address = Address::parse(*client);
    require(address && client_of(peer, *client) == *client, "a client has one spelling");
    require(!address->is_loopback() || peer.starts_with("127."),
            "a remote proxy cannot name a local client");
  }
}

// Returns none unless the request has a valid head.
std::optional<std::string> list_in(std::string_view request, std::size_t step) {
  using Progress = http::RequestReader::Progress;
  http::RequestReader reader({1024, 8192}, nullptr);
  http::InputBuffer input;
  Progress progress = Progress::kNeedMore;
  for (std::size_t at = 0; at < request.size() && progress == Progress::kNeedMore; at += step) {
    input.append(request.substr(at, step));
    progress = reader.advance(input);
  }
  if (progress != Progress::kHead) return std::nullopt;
  return reader.head().header_list("X-Forwarded-For");
}

void check_lines(const std::string& lines) {
  const std::string request = "GET / HTTP/1.1\r\nHost: node\r\n" + lines + "\r\n\r\n";
  const std::optional<std::string> list = list_in(request, request.size());
  require(list_in(request, 3) == list, "a split input gives the same result");
  if (list) check_list(*list);
}

}  // namespace
}  // namespace kvhost::net

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  const std::string bytes(reinterpret_cast<const char*>(data), size);
  kvhost::net::check_list(bytes);
  kvhost::net::check_lines(bytes);
  return 0;
}
