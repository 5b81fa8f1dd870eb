// Quotes the arguments of a command that a message offers for pasting into a shell.
//
// Threads:   any.
#pragma once

#include <algorithm>
#include <string>
#include <string_view>

#include "kvhost/utf8.hpp"

namespace kvhost {

// Whether a terminal would hide the character, act on it, or reorder the text around it: the C0 and
// C1 controls, the marks of direction, and the spaces without a width.
inline bool is_invisible(std::string_view character) {
  const auto is_between = [&](std::string_view first, std::string_view last) {
    return character >= first && character <= last;
  };
  return character < " " || is_between("\x7f", "\xc2\xa0") || character == "\xc2\xad" ||
         character == "\xd8\x9c" || is_between("\xe2\x80\x8b", "\xe2\x80\x8f") ||
         is_between("\xe2\x80\xa8", "\xe2\x80\xaf") || is_between("\xe2\x81\xa0", "\xe2\x81\xaf") ||
         character == "\xef\xbb\xbf";
}

// Quotes only where that is needed. Invisible characters and invalid UTF-8 take the form $'\xNN'.
inline std::string shell_word(const std::string& bytes) {
  constexpr const char* kPlain =
      "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789/._-+:,";
  if (!bytes.empty() && bytes.find_first_not_of(kPlain) == std::string::npos) return bytes;
  // An escaped first byte leaves the rest of its character invalid, so that is escaped too.
  const auto plain_length = [](std::string_view rest) -> std::size_t {
    const std::size_t length = utf8_sequence_length(rest);
    return length == 0 || is_invisible(rest.substr(0, length)) ? 0 : length;
  };
  std::string_view plain = bytes;
  while (!plain.empty() && plain_length(plain) != 0) plain.remove_prefix(plain_length(plain));
  const bool has_escapes = !plain.empty();
  std::string word = has_escapes ? "$'" : "'";
  for (std::string_view rest = bytes; !rest.empty();) {
    const auto byte = static_cast<unsigned char>(rest.front());
    const std::size_t length = plain_length(rest);
    if (length == 0) {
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
