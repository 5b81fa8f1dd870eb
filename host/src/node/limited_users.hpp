// Finds the limits of a filter that name no known user, because a misspelled name would leave the
// intended user unlimited without a sign.
//
// Threads:   the control thread.
// Errors:    only warnings, because the user may be added later.
#pragma once

#include "config/diagnostics.hpp"
#include "kvhost/security/node_security.hpp"
#include "node/part.hpp"

namespace kvhost::host {

// `stored_users` are the names of the users that the cluster stores.
void warn_about_unknown_users(const Part& filter, const SecurityState& security,
                              std::vector<std::string> stored_users, Diagnostics& diagnostics);

}  // namespace kvhost::host
