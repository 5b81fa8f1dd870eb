// Parses TOML with TOML++, for a plugin that reads a file of its own. Unlike the rest of the SDK,
// this header needs a library. Include it instead of TOML++'s own header.
//
// TOML++ 3.3 and 3.4 assert on some malformed texts, such as "[=]", and overflow the stack on very
// long dotted keys. This header turns both into errors.
//
// Threads:   any.
// Errors:    CONFIG_ERROR, which begins with SOURCE:LINE:COLUMN.
#pragma once

#include <algorithm>
#include <cstdint>
#include <stdexcept>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "kvhost/result.hpp"

namespace kvhost::detail {
struct TomlAssertion : std::logic_error {
  using std::logic_error::logic_error;
};
[[noreturn]] inline void fail_toml_assertion(const char* expression) {
  throw TomlAssertion(expression);
}
constexpr bool is_unicode_space(char32_t c) {
  return (c >= 0x2000 && c <= 0x200B) || c == 0xA0 || c == 0x1680 || c == 0x180E || c == 0x202F ||
         c == 0x205F || c == 0x2060 || c == 0x3000 || c == 0xFEFF;
}
}  // namespace kvhost::detail

// With NDEBUG, TOML++ assumes what it would otherwise assert.
#pragma push_macro("NDEBUG")
#undef NDEBUG
#define TOML_ASSERT(expr) \
  ((expr) ? static_cast<void>(0) : ::kvhost::detail::fail_toml_assertion(#expr))
#define TOML_EXCEPTIONS 0
#pragma GCC diagnostic push
#pragma GCC diagnostic ignored "-Wall"
#pragma GCC diagnostic ignored "-Wextra"
// Its test for Unicode spaces has undefined behavior for a letter such as "ä", also in a valid
// quoted key, and no setting replaces it. These macros rename the definition, whose argument is
// `char32_t c`, and redirect the call, whose argument is `c`.
// NOLINTBEGIN(readability-identifier-naming)
#define is_non_ascii_horizontal_whitespace(argument) KVHOST_TOML_SPACE_##argument)
#define KVHOST_TOML_SPACE_char32_t unused_space_test(char32_t
#define KVHOST_TOML_SPACE_c ::kvhost::detail::is_unicode_space(c
// NOLINTEND(readability-identifier-naming)
#include <toml++/toml.h>
#undef is_non_ascii_horizontal_whitespace
#undef KVHOST_TOML_SPACE_char32_t
#undef KVHOST_TOML_SPACE_c
#pragma GCC diagnostic pop
#pragma pop_macro("NDEBUG")

namespace kvhost {
namespace detail {

// The length of the string or comment with which `text` begins, or 1 for any other byte.
inline std::size_t toml_token_size(std::string_view text) {
  const char first = text.front();
  if (first == '#') return std::min(text.find('\n'), text.size());
  if (first != '"' && first != '\'') return 1;
  const std::string quotes(text.starts_with(std::string(3, first)) ? 3 : 1, first);
  for (std::size_t at = quotes.size(); at < text.size(); ++at) {
    if (text.substr(at).starts_with(quotes)) {
      // A multi-line string may end in quotes of its own.
      return quotes.size() == 1 ? at + 1 : std::min(text.find_first_not_of(first, at), text.size());
    }
    if (first == '"' && text[at] == '\\') ++at;
  }
  return text.size();
}

// The first line with a key of more than 1000 parts, or 0. The keys of the enclosing inline tables
// count too.
inline uint32_t too_deep_line(std::string_view text) {
  constexpr int kMostParts = 1000;
  std::vector<int> enclosing = {0};
  int parts = 0;
  int key_depth = 0;
  for (std::size_t at = 0; at < text.size(); at += toml_token_size(text.substr(at))) {
    const char c = text[at];
    if (c == '.' && enclosing.back() + ++parts > kMostParts) {
      const std::string_view before = text.substr(0, at);
      return 1 + static_cast<uint32_t>(std::count(before.begin(), before.end(), '\n'));
    }
    if (c == '=') key_depth = enclosing.back() + parts;
    if (c == '{') enclosing.push_back(key_depth);
    if (c == '}' && enclosing.size() > 1) {
      key_depth = enclosing.back();
      enclosing.pop_back();
    }
    if (c == '=' || c == ',' || c == '\n') parts = 0;
  }
  return 0;
}

// The first line at which TOML++ asserts, or 0 if the text is too long to search.
inline uint32_t asserting_line(std::string_view text) {
  constexpr std::size_t kLongest = 256 << 10;
  if (text.size() > kLongest) return 0;
  uint32_t line = 1;
  for (auto end = text.find('\n'); end != std::string_view::npos; end = text.find('\n', end + 1)) {
    try {
      static_cast<void>(toml::parse(text.substr(0, end)));
    } catch (const TomlAssertion&) {
      break;
    }
    ++line;
  }
  return line;
}

}  // namespace detail

// A line or column of 0 is left out.
inline Status toml_error(std::string_view source, toml::source_position at, std::string_view text) {
  std::string location(source);
  if (at.line != 0) location += ":" + std::to_string(at.line);
  if (at.column != 0) location += ":" + std::to_string(at.column);
  return Status(StatusCode::CONFIG_ERROR, std::string(text))
      .with_context(location)
      .with(KVH_DETAIL_LOCATION, location)
      .with(KVH_DETAIL_CAUSE, text);
}

// `source` names the text in errors.
inline Result<toml::table> parse_toml(std::string_view text, std::string_view source) {
  if (const uint32_t line = detail::too_deep_line(text); line != 0) {
    return toml_error(source, {line, 0}, "a key has more than 1000 parts; expected section.key");
  }
  try {
    toml::parse_result parsed = toml::parse(text);
    if (parsed) return std::move(parsed).table();
    std::string why(parsed.error().description());
    if (why.ends_with("could not determine value type")) why += "; put a string in quotes";
    return toml_error(source, parsed.error().source().begin, "invalid TOML: " + why);
  } catch (const detail::TomlAssertion&) {
    return toml_error(source, {detail::asserting_line(text), 0},
                      "invalid TOML: expected key = value or [section]");
  }
}

}  // namespace kvhost
