// Turns the value of a path option into an absolute path.
//
// Threads:   any.
#pragma once

#include <string>

#include "config/diagnostics.hpp"
#include "kvhost/result.hpp"

namespace kvhost::host {

// Expands "~" and environment variables, and resolves the result against `base`. An empty path
// stays empty. `diagnostics` receives only warnings.
Result<std::string> resolve_path(const std::string& written, const std::string& base,
                                 const SourcePlace& place, Diagnostics& diagnostics);

// Rejects a relative path such as "far:kv", which has the form of rclone's remotes, unless the
// folder exists. A plugin cannot check this, because it receives absolute paths.
Status check_is_not_remote(const std::string& written, const std::string& resolved,
                           const SourcePlace& place, Diagnostics& diagnostics);

}  // namespace kvhost::host
