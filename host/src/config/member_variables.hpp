// Expands ${NAME} in the keys that differ between the members of a cluster, so that all members can
// share one file: [node] id, and every key named listen, address or advertise.
//
// Threads:   any.
// Errors:    a variable that is not set becomes a diagnostic.
#pragma once

#include "config/config_value.hpp"
#include "config/diagnostics.hpp"

namespace kvhost::host {

// Returns false if it has added a diagnostic.
bool expand_member_variables(ConfigValue& root, Diagnostics& diagnostics);

}  // namespace kvhost::host
