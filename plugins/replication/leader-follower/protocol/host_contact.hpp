// What passes between a Replica and its host, apart from batches: the view, the members' reports,
// and the host's findings about the state.
//
// Threads:   the Replica's.
// Errors:    admit_peer() returns the refusal of the protocol or of the host.
#pragma once

#include <functional>

#include "kvhost/strategy_view.hpp"
#include "protocol/replica.hpp"

namespace kvhost::leader_follower {

// One of KVH_ROLE_….
uint32_t role_number(const Replica& replica);
// The part of the view that the protocol knows.
StrategyView view_of(const Replica& replica, Nanos now);

// Whether a link to this peer may be made. `take_report` passes the peer's report to the host.
Status admit_peer(Replica& replica, const PeerHello& hello,
                  const std::function<Status()>& take_report, Actions& out);

// `conditions` are those of kvh_state_facts.
void heed_host(Replica& replica, uint64_t conditions, Actions& out);

}  // namespace kvhost::leader_follower
