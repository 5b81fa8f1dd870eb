// kvh_store.lease.
//
// Threads:   any.
// Errors:    as the slot.
#pragma once

#include <cstdint>

#include "request/store_core.hpp"

namespace kvhost::host {

int32_t start_lease_call(StoreCore& core, const kvh_call* call, const kvh_lease_request* request,
                         kvh_lease_sink sink, kvh_done done, kvh_error* error);

}  // namespace kvhost::host
