// The section "whoami": who is logged in, and what that user may do.
//
// Threads:   any.
#pragma once

#include <boost/json/object.hpp>

#include "request/session_client.hpp"

namespace kvhost::host {

// {"user", "rights", "grants"}. `principal` is null on a node without logins, which permits
// everything.
boost::json::object whoami_json(const Principal* principal);

}  // namespace kvhost::host
