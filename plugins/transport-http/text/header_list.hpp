// The items of a header value that is a list (RFC 9110, 5.6.1).
//
// Threads:   pure functions.
// Lifetime:  the results point into the argument.
#pragma once

#include <string_view>
#include <vector>

namespace kvhost::http {

inline std::string_view trimmed(std::string_view text) {
  while (!text.empty() && (text.front() == ' ' || text.front() == '\t')) text.remove_prefix(1);
  while (!text.empty() && (text.back() == ' ' || text.back() == '\t')) text.remove_suffix(1);
  return text;
}

// A separator between quotes does not count, and empty items are left out.
inline std::vector<std::string_view> list_items(std::string_view list, char separator = ',') {
  std::vector<std::string_view> items;
  if (list.empty()) return items;
  std::size_t begin = 0;
  bool is_quoted = false;
  for (std::size_t at = 0; at <= list.size(); ++at) {
    if (at < list.size() && list[at] == '"') is_quoted = !is_quoted;
    if (at < list.size() && (is_quoted || list[at] != separator)) continue;
    const std::string_view item = trimmed(list.substr(begin, at - begin));
    if (!item.empty()) items.push_back(item);
    begin = at + 1;
  }
  return items;
}

}  // namespace kvhost::http
