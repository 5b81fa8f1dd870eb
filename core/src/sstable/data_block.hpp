// A data block as it lies on disk and in memory. Each key is stored without the bytes that it
// shares with the previous one, and neither a lookup nor a seek rebuilds a key.
//
// Threads:   a view; any.
// Lifetime:  borrows the block's bytes.
// Errors:    check() must have passed once on these bytes. The other functions then stay inside
//            them.
// Format:    docs/formats/sstable.md, "Data block"
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "format/key_head.hpp"
#include "format/record.hpp"
#include "sstable/block_column.hpp"

namespace kvhost::engine {

// A width is the number of bytes that an entry takes in a column.
struct DataBlockHeader {
  static constexpr std::size_t kBytes = 36;
  // At this offset, version 1 has a width, which is never this large.
  static constexpr std::size_t kMarkerOffset = 4;
  static constexpr char kMarker = '\xF2';
  enum class Types : uint8_t { kAllPuts = 0, kAllTombstones = 1, kColumn = 2 };

  uint32_t entries = 0;
  uint8_t key_width = 1;
  uint8_t value_width = 0;  // 0: all values have the same size
  uint8_t sequence_width = 0;
  uint8_t expiry_width = 0;
  Types types = Types::kAllPuts;
  uint32_t key_bytes = 0;
  uint32_t value_bytes = 0;
  uint64_t sequence_base = 0;
  uint64_t expiry_base = 0;

  void store(char* to) const;
  static DataBlockHeader load(const char* from);
  uint64_t block_bytes() const {
    const uint64_t per_entry = 1U + 2U * key_width + value_width + sequence_width + expiry_width +
                               (types == Types::kColumn ? 1U : 0U);
    return kBytes + entries * per_entry + key_bytes + value_bytes;
  }
};

// One byte of a key's hash, so that a lookup compares few keys.
inline uint8_t key_tag(uint64_t hash) { return static_cast<uint8_t>(hash >> 24); }

// The key_head() of a key that has `shared` bytes of the key with the head `previous`, followed by
// `rest`. Loading it from a key that was just put together would wait for those stores.
inline uint64_t next_head(uint64_t previous, std::size_t shared, std::string_view rest) {
  if (shared >= kHeadBytes) return previous;
  return (previous & ~(UINT64_MAX >> (8 * shared))) | key_head(rest) >> (8 * shared);
}

// An entry, and where the rest of its key and its value begin.
struct BlockPosition {
  std::size_t entry = 0;
  std::size_t key_offset = 0;
  std::size_t value_offset = 0;
};

class DataBlock {
 public:
  DataBlock() = default;
  explicit DataBlock(std::string_view bytes);

  // Says what is wrong with the structure of the bytes; empty if nothing is.
  static std::string check(std::string_view bytes);

  std::size_t entries() const { return entries_; }

  struct Match {
    std::optional<BlockPosition> position;
    bool at_end = false;  // older versions of the key may be in the next block
  };
  // The newest version of `key` with a number not above `max_sequence`.
  Match find(std::string_view key, uint8_t tag, SequenceNumber max_sequence) const;
  // The first entry at or after (key, sequence) in internal order, or position(entries()). That
  // entry's shared bytes are a prefix of `key`.
  BlockPosition lower_bound(std::string_view key, SequenceNumber sequence) const;
  // The same from `first` on. The entry before it is lower, and has `matched` bytes of `key`.
  BlockPosition lower_bound_from(const BlockPosition& first, std::size_t matched,
                                 std::string_view key, SequenceNumber sequence) const;

  BlockPosition position(std::size_t entry) const {
    return {entry, rests_.sum(0, entry), value_offset(entry)};
  }
  BlockPosition after(const BlockPosition& at) const {
    return {at.entry + 1, at.key_offset + rests_[at.entry], at.value_offset + value_size(at.entry)};
  }
  BlockPosition before(const BlockPosition& at) const {
    const std::size_t entry = at.entry - 1;
    return {entry, at.key_offset - rests_[entry], at.value_offset - value_size(entry)};
  }

  uint8_t tag(std::size_t entry) const { return static_cast<uint8_t>(tags_[entry]); }
  SequenceNumber sequence(std::size_t entry) const { return sequence_base_ + sequences_[entry]; }
  RecordType type(std::size_t entry) const {
    return types_.width() == 0 ? one_type_ : static_cast<RecordType>(types_[entry]);
  }
  uint64_t expires_at_ms(std::size_t entry) const {
    const uint64_t stored = expiries_[entry];
    return stored == 0 ? 0 : expiry_base_ + stored - 1;
  }
  std::string_view value(const BlockPosition& at) const {
    return {values_ + at.value_offset, value_size(at.entry)};
  }
  // The key is this many bytes of the previous key, followed by rest().
  std::size_t shared(std::size_t entry) const { return shared_[entry]; }
  std::string_view rest(const BlockPosition& at) const {
    return {keys_ + at.key_offset, rests_[at.entry]};
  }
  std::size_t key_size(std::size_t entry) const { return shared_[entry] + rests_[entry]; }
  // Completes the key in `to`, which has key_size() bytes, of which the first `known` are right.
  void store_key(const BlockPosition& at, std::size_t known, char* to) const;
  std::string key(std::size_t entry) const;
  const char* end() const { return end_; }

  // Ahead of find(), one after the other: the columns, and then the entries that have `tag`.
  void prefetch_tags() const;
  void prefetch_tagged(uint8_t tag) const;

 private:
  std::size_t value_size(std::size_t entry) const { return value_size_ + value_sizes_[entry]; }
  std::size_t value_offset(std::size_t entry) const {
    return value_sizes_.width() == 0 ? entry * value_size_ : value_sizes_.sum(0, entry);
  }
  void prefetch(const BlockPosition& at) const;
  // Calls `visit(begin, bytes)` for each piece of the key that is not among its first `known`
  // bytes, from the last piece to the first, while it returns true.
  template <typename Visit>
  bool visit_key(const BlockPosition& at, std::size_t known, Visit visit) const;

  std::size_t entries_ = 0;
  BlockColumn tags_;
  BlockColumn shared_;
  BlockColumn rests_;
  BlockColumn value_sizes_;
  BlockColumn sequences_;
  BlockColumn types_;
  BlockColumn expiries_;
  const char* keys_ = nullptr;
  const char* values_ = nullptr;
  const char* end_ = nullptr;
  uint64_t sequence_base_ = 0;
  uint64_t expiry_base_ = 0;
  std::size_t value_size_ = 0;  // of every value; 0 if there is a column
  RecordType one_type_ = RecordType::kPut;
};

}  // namespace kvhost::engine
