// The name that somebody probably meant.
//
// Threads:   any; pure functions.
#pragma once

#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace kvhost::host {

// The known name nearest to `wrong`, or empty when none is near enough to be meant.
std::string nearest_name(std::string_view wrong, std::span<const std::string> known);
// `"a", "b"`; or "none" for an empty list.
std::string quoted_list(std::span<const std::string> names);

}  // namespace kvhost::host
