// Reads a number as a spreadsheet writes it in any locale, such as 1.209.600, 86 400 or 1,5.
//
// Threads:   pure functions.
// Errors:    nothing is returned for text that is not such a number.
#pragma once

#include <optional>
#include <string>
#include <string_view>

namespace kvhost::kvctl {

// Returns the number without digit groups and with a decimal point. `decimal_mark` is '.' or ','.
std::optional<std::string> plain_number(std::string_view text, char decimal_mark);

}  // namespace kvhost::kvctl
