#include "key_lines.hpp"

#include <algorithm>
#include <utility>

#include "kvhost/abi/keys.h"
#include "kvhost/base64.hpp"
#include "kvhost/size_text.hpp"

namespace kvhost::keys {
namespace {

constexpr std::string_view kByteOrderMark = "\xef\xbb\xbf";

Status invalid_keys(const std::string& what) {
  return {StatusCode::CONFIG_ERROR,
          what + "; expected one key of 32 bytes in base64 on each line. To make a new key, run " +
              "`openssl rand -base64 32`"};
}

// A byte order mark can begin any line, because a rotation may concatenate two files.
std::string_view key_text_of(std::string_view line) {
  constexpr std::string_view kSpaces = " \t";
  if (line.starts_with(kByteOrderMark)) line.remove_prefix(kByteOrderMark.size());
  line = line.substr(0, line.find('#'));
  const std::size_t first = line.find_first_not_of(kSpaces);
  if (first == std::string_view::npos) return {};
  return line.substr(first, line.find_last_not_of(kSpaces) + 1 - first);
}

Result<std::string> decode_key(std::string_view text, const std::string& place) {
  // Hex digits are also base64 digits, so the size alone would give a confusing message.
  if (text.size() == std::size_t{2} * KVH_ENCRYPTION_KEY_BYTES &&
      text.find_first_not_of("0123456789abcdefABCDEF") == std::string_view::npos) {
    return invalid_keys(place + ": the key is in hex");
  }
  std::optional<std::string> key = decode_base64(text);
  if (!key) return invalid_keys(place + ": the line is not base64");
  if (key->size() != KVH_ENCRYPTION_KEY_BYTES) {
    return invalid_keys(place + ": the key has " + count_text(key->size(), "byte"));
  }
  return std::move(*key);
}

}  // namespace

Result<std::vector<std::string>> parse_key_lines(std::string_view text, const std::string& source) {
  if (text.starts_with("\xff\xfe") || text.starts_with("\xfe\xff")) {
    return Status(StatusCode::CONFIG_ERROR, source + " is in UTF-16; save it as UTF-8");
  }
  std::vector<std::string> keys;
  for (int number = 1; !text.empty(); ++number) {
    // A lone CR ends a line too. Otherwise a comment could hide the preferred key.
    const std::size_t end = std::min(text.find_first_of("\r\n"), text.size());
    const std::string_view line = key_text_of(text.substr(0, end));
    text.remove_prefix(end);
    text.remove_prefix(text.starts_with("\r\n") ? 2 : std::min<std::size_t>(text.size(), 1));
    if (line.empty()) continue;
    KVHOST_TRY_ASSIGN(std::string key,
                      decode_key(line, source + ", line " + std::to_string(number)));
    if (std::ranges::find(keys, key) == keys.end()) keys.push_back(std::move(key));
  }
  if (keys.empty()) return invalid_keys(source + " contains no key");
  return keys;
}

}  // namespace kvhost::keys
