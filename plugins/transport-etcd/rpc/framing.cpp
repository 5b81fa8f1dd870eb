#include "rpc/framing.hpp"

#include <algorithm>
#include <array>
#include <boost/json/serialize.hpp>
#include <charconv>

#include "http/exchange.hpp"
#include "kvhost/utf8.hpp"

namespace kvhost::etcd {
namespace {

// A message may quote a client's bytes.
std::string as_utf8(std::string_view text) {
  return is_utf8(text) ? std::string(text) : encode_grpc_message(text);
}

}  // namespace

uint32_t message_length(std::string_view prefix) {
  uint32_t length = 0;
  for (const char byte : prefix.substr(1, 4)) length = length << 8 | static_cast<uint8_t>(byte);
  return length;
}

void append_prefix(std::string& out, uint32_t length) {
  out.push_back('\0');
  for (int shift = 24; shift >= 0; shift -= 8) out.push_back(static_cast<char>(length >> shift));
}

std::optional<uint64_t> parse_grpc_timeout(std::string_view text) {
  constexpr uint64_t kSecond = 1'000'000'000;
  constexpr uint64_t kYear = kSecond * 3600 * 24 * 365;
  constexpr std::string_view kUnits = "numSMH";
  constexpr std::array<uint64_t, 6> kScales = {1,       1000,         1'000'000,
                                               kSecond, 60 * kSecond, 3600 * kSecond};
  if (text.size() < 2 || text.size() > 9) return std::nullopt;
  uint64_t count = 0;
  const std::size_t unit = kUnits.find(text.back());
  if (unit == std::string_view::npos ||
      std::from_chars(text.data(), &text.back(), count).ptr != &text.back()) {
    return std::nullopt;
  }
  return std::min(count, kYear / kScales[unit]) * kScales[unit];
}

std::string encode_grpc_message(std::string_view text) {
  constexpr std::string_view kHex = "0123456789ABCDEF";
  // Some clients accept only 8 KiB of trailers.
  constexpr std::size_t kMostBytes = 1000;
  std::string encoded;
  for (const char c : text.substr(0, kMostBytes)) {
    const auto byte = static_cast<uint8_t>(c);
    if (byte >= ' ' && byte <= '~' && byte != '%') {
      encoded.push_back(c);
    } else {
      encoded += {'%', kHex[byte >> 4], kHex[byte & 15]};
    }
  }
  encoded.erase(encoded.find_last_not_of(' ') + 1);
  return encoded;
}

std::size_t json_object_length(std::string_view text) {
  std::size_t depth = 0;
  bool is_in_string = false;
  for (std::size_t at = 0; at < text.size(); ++at) {
    if (text[at] == '"') {
      is_in_string = !is_in_string;
    } else if (is_in_string) {
      if (text[at] == '\\') ++at;
    } else if (text[at] == '{') {
      ++depth;
    } else if (text[at] == '}' && depth-- <= 1) {
      return std::min(text.find_first_not_of(" \t\r\n", at + 1), text.size());
    }
  }
  return text.size();
}

std::string json_error(const ApiError& error, std::string_view cause) {
  const std::string text = as_utf8(error.text);
  boost::json::object out{
      {"error", text}, {"code", static_cast<int>(error.code)}, {"message", text}};
  if (cause != error.text) out["kvhost_cause"] = as_utf8(cause);
  return boost::json::serialize(out);
}

std::string json_stream_error(const ApiError& error) {
  const int status = http_status_of(error.code);
  boost::json::object out;
  out["error"] = {{"grpc_code", static_cast<int>(error.code)},
                  {"http_code", status},
                  {"message", as_utf8(error.text)},
                  {"http_status", reason_phrase(status)}};
  return boost::json::serialize(out) + "\n";
}

}  // namespace kvhost::etcd
