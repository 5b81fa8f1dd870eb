// What the audit log shows of a command's arguments. The line is written before the command has
// validated them, so they may hold credentials that an operator has passed in error.
//
// Threads:   any; a pure function.
// Errors:    arguments that are not a JSON object are not shown.
#pragma once

#include <string>
#include <string_view>

namespace kvhost::host {

// The JSON object with "***" in place of each value that could be a secret. Empty for no members.
std::string audited_arguments(std::string_view arguments);

}  // namespace kvhost::host
