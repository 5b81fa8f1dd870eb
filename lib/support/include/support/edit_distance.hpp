// Measures how similar two names are, for "did you mean" suggestions.
//
// Threads:   any.
#pragma once

#include <cstddef>
#include <string_view>

namespace kvhost::support {

// Counts the insertions, deletions, replacements and swaps of neighbours that turn `from` into
// `to`.
std::size_t edit_distance(std::string_view from, std::string_view to);

}  // namespace kvhost::support
