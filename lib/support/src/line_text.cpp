#include "support/line_text.hpp"

#include <cstdint>

#include "kvhost/utf8.hpp"

namespace kvhost::support {
namespace {

constexpr char kHex[] = "0123456789abcdef";

// Calls `plain` for well-formed pieces and `odd` for control characters and stray bytes.
template <typename Plain, typename Odd>
void walk(std::string_view text, Plain plain, Odd odd) {
  while (!text.empty()) {
    const std::size_t length = utf8_sequence_length(text);
    const auto first = static_cast<uint8_t>(text.front());
    if (length == 0 || (length == 1 && (first < 0x20 || first == 0x7F))) {
      odd(first);
      text.remove_prefix(1);
    } else {
      plain(text.substr(0, length));
      text.remove_prefix(length);
    }
  }
}

}  // namespace

std::string printable(std::string_view text) {
  std::string line;
  line.reserve(text.size());
  walk(
      text, [&](std::string_view piece) { line += piece; },
      [&](uint8_t byte) {
        if (byte == '\n') {
          line += "\\n";
        } else if (byte == '\t') {
          line += "\\t";
        } else {
          line += "\\x";
          line += kHex[byte >> 4];
          line += kHex[byte & 15];
        }
      });
  return line;
}

std::string json_string(std::string_view text) {
  std::string quoted = "\"";
  walk(
      text,
      [&](std::string_view piece) {
        if (piece == "\"" || piece == "\\") quoted += '\\';
        quoted += piece;
      },
      [&](uint8_t byte) {
        if (byte >= 0x80) {
          quoted += "\\ufffd";
        } else {
          quoted += "\\u00";
          quoted += kHex[byte >> 4];
          quoted += kHex[byte & 15];
        }
      });
  return quoted + "\"";
}

}  // namespace kvhost::support
