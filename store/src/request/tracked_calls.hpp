// The store's calls on tracked key spaces (KVH_CALL_TRACKED).
//
// Threads:   any.
// Errors:    as the slots of kvh_store.
#pragma once

#include <cstdint>
#include <string_view>

#include "request/store_core.hpp"

namespace kvhost::host {

int32_t start_pin(StoreCore& core, const kvh_call* call, kvh_snapshot_sink sink, kvh_done done,
                  kvh_error* error);
int32_t start_track(StoreCore& core, const kvh_call* call, uint64_t from, kvh_done done,
                    kvh_error* error);
// For a write that has been admitted. After a failure, `facts.done` is not called.
Status start_tracked_write(StoreCore& core, const kvh_call& call, const WriteInput& input,
                           uint64_t bytes, const PendingFacts& facts, kvh_result_sink sink);

// NOT_SUPPORTED on a sharded node, which has no `features`.
Status check_unsharded(const StoreCore& core, std::string_view features);

}  // namespace kvhost::host
