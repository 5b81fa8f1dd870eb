// Notices the asynchronous calls that a plugin never completes. Their clients get an answer from
// the store's deadline, which would otherwise be the only sign of the fault.
//
// Threads:   one sweeps.
#pragma once

#include <cstdint>
#include <string>

#include "plugin/open_calls.hpp"

namespace kvhost::host {

// A member of a call in OpenCalls.
struct CallDue {
  uint64_t at_ns = 0;
  int late_sweeps = 0;
};

// Call it twice a second. It counts sweeps and not time, because a paused process completes
// nothing. `what` is a noun for the call.
template <typename Call>
void report_overdue(uint64_t now_ns, const char* what) {
  constexpr int kMostLateSweeps = 10;
  OpenCalls<Call>::instance().for_each([&](Call& call) {
    if (now_ns < call.due.at_ns || call.due.late_sweeps > kMostLateSweeps) return;
    if (++call.due.late_sweeps <= kMostLateSweeps) return;
    call.owner->tell_fault({StatusCode::PLUGIN_ERROR,
                            std::string(what) + " is still not completed 5 s after it was due"});
  });
}

}  // namespace kvhost::host
