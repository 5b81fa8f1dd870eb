// The errors for commands that the table does not have.
//
// Threads:   any.
#pragma once

#include <string>
#include <string_view>

#include "command/command.hpp"

namespace kvhost::resp {

std::string unknown_command_error(Arguments words);
// A remark for the end of an error if the command belongs to a part of Redis that kvhost lacks.
// Otherwise it is empty.
std::string unsupported_feature(std::string_view name);

}  // namespace kvhost::resp
