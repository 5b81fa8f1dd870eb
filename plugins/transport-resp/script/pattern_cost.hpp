// Measures the work of a Lua pattern match before Lua does it. Lua's matcher backtracks without a
// limit on time or recursion, and no hook can interrupt it.
//
// Threads:   any; it keeps no state.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <string_view>

namespace kvhost::resp {

enum class PatternUse : uint8_t { kFirstMatch, kSubstitute, kIterate };

// Makes the same attempts as Lua, from the offset `start`, and passes their steps to `charge`,
// which may throw. Returns false if the match would recurse too deeply. It stops at a malformed
// part of the pattern, where Lua raises an error.
bool measure_pattern(std::string_view subject, std::string_view pattern, std::size_t start,
                     PatternUse use, const std::function<void(uint64_t)>& charge);

}  // namespace kvhost::resp
