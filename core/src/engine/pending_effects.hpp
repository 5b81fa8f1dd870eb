// The effects of a group's batches that are resolved but not yet in the memtable: what later
// batches of the group must see.
//
// Threads:   one.
// Lifetime:  borrows the keys and values of the effects.
#pragma once

#include <cstdint>
#include <optional>
#include <string_view>
#include <vector>

#include "format/log_batch.hpp"
#include "format/range_tombstones.hpp"
#include "format/record.hpp"

namespace kvhost::engine {

class PendingEffects {
 public:
  struct Record {
    Effect effect;
    SequenceNumber sequence = 0;
  };

  void clear();
  void add(const Effect& effect, SequenceNumber sequence);

  // The newest effect on `key`, a range tombstone's included; nothing when none touches it.
  std::optional<Record> find(std::string_view key) const;
  // The keys in [start, end) that have a put or a tombstone, in no order.
  std::vector<std::string_view> keys_in(std::string_view start, std::string_view end) const;

 private:
  struct Point {
    uint64_t hash;
    Record record;
  };

  // The place of the key's point among the buckets, or the free one that it would take.
  std::size_t place_of(std::string_view key, uint64_t hash) const;
  void spread(std::size_t buckets);
  void add_range(const RangeTombstone& range);

  // The newest effect of each key, and a hash table over them with linear probing. All of it keeps
  // its memory from group to group.
  std::vector<Point> points_;
  std::vector<uint32_t> buckets_;  // 1 + index of a point, 0: free; a power of two of them
  // Each run of ranges has at least twice as many as the next.
  std::vector<FragmentedRangeTombstones> ranges_;
};

}  // namespace kvhost::engine
