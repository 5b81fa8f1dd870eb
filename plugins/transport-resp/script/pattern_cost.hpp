// Measures the work of a Lua pattern match before Lua does it. Lua's matcher backtracks without a
// limit on time or recursion, and no hook can interrupt it.
//
// Threads:   any; it keeps no state.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <string_view>

namespace kvhost::resp {

struct PatternSearch {
  std::string_view subject;
  std::string_view pattern;
  std::size_t start = 0;
  uint64_t most_matches = 1;
  bool has_anchors = true;  // gmatch reads ^ as an ordinary character
};

// Makes the same attempts as Lua, and passes their steps to `charge`, which may throw. Returns the
// number of matches, or nothing if a match would recurse too deeply. It stops at a malformed part
// of the pattern, where Lua raises an error.
std::optional<uint64_t> measure_pattern(const PatternSearch& search,
                                        const std::function<void(uint64_t)>& charge);

}  // namespace kvhost::resp
