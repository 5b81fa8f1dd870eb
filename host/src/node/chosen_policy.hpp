// The settings of a compaction policy that is named in a command instead of the configuration.
//
// Threads:   any; a pure function.
// Errors:    INVALID_ARGUMENT if the options are not TOML.
#pragma once

#include <string>

#include "config/node_settings.hpp"

namespace kvhost::host {

// Either name may have the form PLUGIN_ID/NAME.
bool is_configured_policy(const NodeSettings& settings, const std::string& name);

// `options` is lines of TOML or one inline table. If it is empty, the policy that `settings` names
// gets the options of the file. Messages begin with `origin` or `options_origin`.
Result<ComponentSettings> chosen_policy(const NodeSettings& settings, const std::string& name,
                                        const std::string& options, const std::string& origin,
                                        const std::string& options_origin);

}  // namespace kvhost::host
