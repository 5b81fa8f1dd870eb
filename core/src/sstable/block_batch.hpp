// Entries of a data block as records, many at once: what a long scan reads a table by.
//
// Threads:   one.
// Lifetime:  keys live until the next decode(), values as long as the block's bytes.
// Memory:    kBatchRecords records, and 4 KiB of keys or the longest one.
#pragma once

#include <cstddef>
#include <span>
#include <string>
#include <vector>

#include "format/record.hpp"
#include "sstable/data_block.hpp"

namespace kvhost::engine {

class BlockBatch {
 public:
  // The entry `first` and up to kBatchRecords - 1 after it. Requires first < block.entries().
  std::span<const Record> decode(const DataBlock& block, std::size_t first);

 private:
  std::vector<Record> records_;
  std::string keys_;
};

}  // namespace kvhost::engine
