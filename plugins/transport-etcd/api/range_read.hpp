// Answers a RangeRequest from a state. With a limit, it holds about twice that many rows at most,
// in whichever order they are sorted.
//
// Threads:   the call's loop.
// Errors:    ResourceExhausted if the rows exceed the budget.
#pragma once

#include <cstdint>

#include "api/overlay.hpp"
#include "api/state.hpp"

namespace kvhost::etcd {

// Fills everything but the header, and subtracts the rows' size from `budget_bytes`. If the
// request is in key order, `after_page` may take the rows out of the response.
Task read_range(State& state, const Overlay& overlay, const pb::RangeRequest& request,
                pb::RangeResponse& response, uint64_t& budget_bytes,
                const AfterPage* after_page = nullptr);

}  // namespace kvhost::etcd
