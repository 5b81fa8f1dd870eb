// The command "settle" waits until the node has finished the background work that is due: the
// committed entries of the replication log, a rise of the feature level, flushes, compactions,
// deletions of files, and the lines of the node's log. It neither writes nor flushes a memtable.
//
// Threads:   one that may block. The command returns soon after its call has been given up, or
//            the node has begun to stop.
// Errors:    the engine's background error, that of a failed compaction, DRAINING, and those of a
//            read that a retry cannot overcome. See settle_abandoned() for the deadline.
#pragma once

#include <boost/json/object.hpp>
#include <cstdint>
#include <string_view>

#include "admin/admin_commands.hpp"
#include "request/pending_call.hpp"

namespace kvhost::host {

inline constexpr std::string_view kSettleCommand = "settle";
// The time limit of a call without a deadline. A node under steady writes may never settle.
inline constexpr uint64_t kSettlePatienceNs = 60'000'000'000;

Result<boost::json::object> run_settle_command(CommandScope scope, std::string_view text);

// The answer to a call that is given up. `awaited` is the last value of CommandScope::awaited.
Status settle_abandoned(Abandon why, const char* awaited);

}  // namespace kvhost::host
