// Copies the strings of one Redis database, and keeps the replies in flight small. Redis counts
// unsent replies as used memory, and evicts keys to make space for them.
//
// Threads:   one.
// Errors:    an error means that the rest of the database was not read.
#pragma once

#include <cstdint>

#include "transfer/importer.hpp"
#include "transfer/redis_link.hpp"

namespace kvhost::kvctl {

// `may_evict` is false only for a server that is known to have no memory limit.
Status copy_redis_database(RedisLink& redis, int64_t database, bool may_evict, Importer& importer);

}  // namespace kvhost::kvctl
