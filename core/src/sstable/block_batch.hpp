// Entries of a data block as records, many at once: what a long scan reads a table by.
//
// Threads:   one.
// Lifetime:  keys live until the next decode(), values as long as the block's bytes.
// Memory:    kBatchRecords records, and 4 KiB of keys or the longest one.
#pragma once

#include <cstddef>
#include <memory>
#include <span>

#include "format/batch_room.hpp"
#include "sstable/data_block.hpp"

namespace kvhost::engine {

class BlockBatch {
 public:
  // From `first` on, at least one and at most `wanted`, and moves `first` past them. `previous` is
  // the key before `first`. Requires an entry and 1 <= wanted <= kBatchRecords.
  std::span<const Record> decode(const DataBlock& block, BlockPosition& first,
                                 std::string_view previous, std::size_t wanted);

 private:
  BatchRoom records_;
  std::unique_ptr<char[]> keys_;
  std::size_t key_room_ = 0;
};

}  // namespace kvhost::engine
