// Examines a peer's address without speaking its strategy's protocol.
//
// Threads:   any. A call blocks for the name's resolution, and for up to a second per IP address.
// Errors:    none.
#pragma once

#include <string>

namespace kvhost::host {

// Connects to the address. A peer that cannot be reached may still run, so only a refusal counts.
bool has_peer_stopped(const std::string& peer);

}  // namespace kvhost::host
