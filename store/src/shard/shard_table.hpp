// kvh_shard: the operations with which a service moves slots.
//
// Threads:   as abi/shard.h says.
// Lifetime:  the table borrows the core.
#pragma once

#include "kvhost/abi/shard.h"

namespace kvhost::host {

class StoreCore;

kvh_shard make_shard_table(StoreCore& core);

}  // namespace kvhost::host
