// Parses the text that both providers read: one base64 key on each line, the preferred key first.
//
// Threads:   any; pure.
// Errors:    CONFIG_ERROR, which names the source and the line but never quotes the text.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

#include "kvhost/result.hpp"

namespace kvhost::keys {

// Enough for more than 20,000 keys.
inline constexpr std::size_t kMaxTextBytes = std::size_t{1} << 20;

// Returns at least one raw key. A key that is repeated keeps its first position. `source` is the
// subject of an error message, such as a path.
Result<std::vector<std::string>> parse_key_lines(std::string_view text, const std::string& source);

}  // namespace kvhost::keys
