// Examines a peer's address without speaking its strategy's protocol.
//
// Threads:   any. A call blocks for the name's resolution, and for up to two seconds per IP
// address. Errors:    CONFIG_ERROR, which names the option.
#pragma once

#include <string>
#include <vector>

#include "diagnosis/change_steps.hpp"
#include "diagnosis/cluster_view.hpp"
#include "kvhost/result.hpp"

namespace kvhost::host {

// Connects to the address. A peer that cannot be reached may still run, so only a refusal counts.
bool has_peer_stopped(const std::string& peer);

// Requires that this member can reach each of its `running` peers at the address in `section`, and
// fills in `moved_peers` and `own_hosts`. Only kvctl can compare those between the members.
Status examine_peers(const std::vector<support::ViewPeer>& running, const std::string& listen,
                     support::PreparedSection& section);

}  // namespace kvhost::host
