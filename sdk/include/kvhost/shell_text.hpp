// Quotes the arguments of a command that a message offers for pasting into a shell.
//
// Threads:   any.
#pragma once

#include <algorithm>
#include <string>
#include <string_view>

#include "kvhost/utf8.hpp"

namespace kvhost {

// Quotes only where that is needed. Control bytes and invalid UTF-8 take the form $'\xNN'.
inline std::string shell_word(const std::string& bytes) {
  constexpr const char* kPlain =
      "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789/._-+:,";
  if (!bytes.empty() && bytes.find_first_not_of(kPlain) == std::string::npos) return bytes;
  const auto is_control = [](unsigned char c) { return c < 0x20 || c == 0x7f; };
  const bool has_escapes = !is_utf8(bytes) || std::any_of(bytes.begin(), bytes.end(), is_control);
  std::string word = has_escapes ? "$'" : "'";
  for (std::string_view rest = bytes; !rest.empty();) {
    const auto byte = static_cast<unsigned char>(rest.front());
    const std::size_t length = utf8_sequence_length(rest);
    if (length == 0 || is_control(byte)) {
      constexpr const char* kDigits = "0123456789abcdef";
      word += {'\\', 'x', kDigits[byte >> 4], kDigits[byte & 15]};
    } else if (has_escapes && (byte == '\'' || byte == '\\')) {
      word += {'\\', rest.front()};
    } else {
      word += byte == '\'' ? "'\\''" : rest.substr(0, length);
    }
    rest.remove_prefix(std::max<std::size_t>(length, 1));
  }
  return word + "'";
}

// Also keeps the path from being taken for an option.
inline std::string shell_path(const std::string& path) {
  return shell_word(path.starts_with('-') ? "./" + path : path);
}

}  // namespace kvhost
