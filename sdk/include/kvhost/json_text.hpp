// Appends JSON to a string, for replies and logs. Any thread.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>

#include "kvhost/base64.hpp"
#include "kvhost/utf8.hpp"

namespace kvhost {

// `text` must be UTF-8.
inline void append_json_string(std::string& out, std::string_view text) {
  constexpr std::string_view kHex = "0123456789abcdef";
  constexpr std::string_view kEscaped = "\"\\\n\r\t";
  constexpr std::string_view kLetters = "\"\\nrt";
  out.push_back('"');
  std::size_t plain = 0;
  for (std::size_t i = 0; i < text.size(); ++i) {
    const auto byte = static_cast<unsigned char>(text[i]);
    if (byte >= 0x20 && byte != '"' && byte != '\\') continue;
    out.append(text, plain, i - plain).push_back('\\');
    if (const std::size_t known = kEscaped.find(text[i]); known != std::string_view::npos) {
      out.push_back(kLetters[known]);
    } else {
      out += {'u', '0', '0', kHex[byte >> 4], kHex[byte & 15]};
    }
    plain = i + 1;
  }
  out.append(text, plain).push_back('"');
}

// Appends "name":"…", or "name_base64":"…" if `bytes` are not UTF-8.
inline void append_bytes_member(std::string& out, std::string_view name, std::string_view bytes) {
  out.push_back('"');
  out += name;
  if (is_utf8(bytes)) {
    out += "\":";
    append_json_string(out, bytes);
    return;
  }
  out += "_base64\":\"";
  append_base64(out, bytes);
  out.push_back('"');
}

}  // namespace kvhost
