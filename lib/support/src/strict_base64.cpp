#include "support/strict_base64.hpp"

#include "kvhost/base64.hpp"

namespace kvhost::support {

std::optional<std::string> decode_padded_base64(std::string_view text) {
  if (text.size() % 4 != 0) return std::nullopt;
  return decode_base64(text);
}

std::optional<std::string> decode_canonical_base64(std::string_view text) {
  auto bytes = decode_base64(text);
  if (!bytes) return std::nullopt;
  const std::string padded = encode_base64(*bytes);
  if (text != padded && text != padded.substr(0, padded.find('='))) return std::nullopt;
  return bytes;
}

}  // namespace kvhost::support
