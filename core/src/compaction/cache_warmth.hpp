// Readers whose tables a compaction has replaced would find their data on the disk again, where it
// was in memory before.
//
// Threads:   any.
#pragma once

#include <cstdint>
#include <span>

#include "compaction/job_control.hpp"
#include "version/table_cache.hpp"
#include "version/version.hpp"

namespace kvhost::engine {

// True when one of the tables lies in the cache for the most part, and has been read there. What
// nobody reads would else be brought back after every merge, for ever.
bool is_any_warm(std::span<const TableFilePtr> files);

// Brings these tables of `version` into the cache, as far as that has room without evicting. What
// cannot be read is left to those who ask for it.
void warm_up(const Version& version, std::span<const uint64_t> tables, TableCache& readers,
             JobControl& control);

}  // namespace kvhost::engine
