// Draws records from a table in proportion to the disk space that they take.
//
// Threads:   any.
// Errors:    those of reading the table's blocks.
#pragma once

#include <cstdint>
#include <functional>

#include "format/record.hpp"
#include "sstable/table_reader.hpp"

namespace kvhost::engine {

// Reads at most `blocks` evenly spread blocks, past the cache, and visits a few records of each.
// Every visit stands for the same number of the table's bytes, and a large record can get several.
// The same table always gives the same sample.
Status sample_records(const TableReader& table, uint64_t blocks,
                      const std::function<void(const Record&, double bytes)>& visit);

}  // namespace kvhost::engine
