// The command of kvhost/key_lease.hpp.
//
// Threads:   any. It follows KVH_PENDING, and reads on the thread pool for reads.
// Errors:    those of a read of the key.
#pragma once

#include <cstdint>

#include "entry/store_parts.hpp"

namespace kvhost::host {

int32_t start_lease_lookup(StoreParts& core, const kvh_call* call, kvh_bytes key,
                           kvh_bytes_sink sink, kvh_done done, kvh_error* error);

}  // namespace kvhost::host
