// Describes the services of a node and runs their commands, as ComponentsView::call_service().
//
// Threads:   any; it blocks while the command runs.
// Errors:    UNKNOWN_ROUTE lists the services or commands that exist. INVALID_ARGUMENT names the
//            argument. Other errors are the service's own.
#pragma once

#include <string>
#include <string_view>

#include "node/running_parts.hpp"

namespace kvhost::host {

// Relative paths in the arguments are resolved against `base_directory`.
Result<std::string> call_service(const RunningParts& parts, std::string_view path,
                                 std::string_view arguments, const std::string& base_directory);

}  // namespace kvhost::host
