// Gathers the records of one data block and writes them as columns, each as narrow as they allow.
//
// Threads:   one.
// Lifetime:  copies what it is given, except as add() says.
// Format:    docs/formats/sstable.md, "Data block"
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "format/record.hpp"
#include "sstable/data_block.hpp"

namespace kvhost::engine {

// What TableBuilder needs of each version of the format.
class BlockBuilder {
 public:
  virtual ~BlockBuilder() = default;

  // Of the block as finish() would write it now; 0 if it is empty.
  virtual std::size_t block_bytes() const = 0;
  // Whether block_bytes() would stay within `limit` with `record` added.
  virtual bool fits(const Record& record, std::size_t limit) const = 0;
  // Requires internal order. Returns true if it has borrowed the value, which it does with a large
  // one that starts a block. That value must then live until finish().
  virtual bool add(const Record& record, uint8_t tag) = 0;
  // Returns the block's bytes, and leaves the builder empty. These require an entry.
  virtual std::string finish() = 0;
  virtual std::string_view first_key() const = 0;
  virtual std::string_view last_key() const = 0;
};

class DataBlockBuilder final : public BlockBuilder {
 public:
  std::size_t block_bytes() const override {
    return entries_.empty() ? 0 : extremes_.header().block_bytes();
  }
  void reserve(std::size_t entries, std::size_t bytes);
  bool fits(const Record& record, std::size_t limit) const override;
  bool add(const Record& record, uint8_t tag) override;
  std::string finish() override;
  // The same into `to`, which has block_bytes() bytes.
  void finish_into(char* to);
  std::string_view first_key() const override { return {keys_.data(), entries_.front().rest}; }
  std::string_view last_key() const override { return last_key_; }

 private:
  struct Entry {
    uint32_t shared;
    uint32_t rest;
    uint32_t value_size;
    uint8_t tag;
    RecordType type;
    SequenceNumber sequence;
    uint64_t expires_at_ms;
  };
  // All that the header depends on.
  struct Extremes {
    uint64_t entries = 0;
    uint64_t key_bytes = 0;
    uint64_t value_bytes = 0;
    uint64_t max_key_part = 1;
    uint64_t min_value = UINT64_MAX, max_value = 0;
    SequenceNumber min_sequence = UINT64_MAX, max_sequence = 0;
    uint64_t min_expiry = UINT64_MAX, max_expiry = 0;  // of the records that have one
    bool has_puts = false, has_tombstones = false;

    void add(const Record& record, std::size_t shared);
    DataBlockHeader header() const;
  };

  std::vector<Entry> entries_;
  std::string keys_;
  std::string values_;
  std::string_view borrowed_;
  std::string last_key_;
  Extremes extremes_;
};

}  // namespace kvhost::engine
