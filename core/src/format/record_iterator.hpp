// Walks the records of one source (a memtable, a table, a merge of them) in internal order.
// Range tombstones do not appear here; each source offers them apart.
//
// Threads:   one thread at a time.
// Lifetime:  record() is valid until the iterator moves; the source outlives the iterator.
// Cost:      valid() and record() are no virtual calls: each step of each layer asks them.
// Errors:    an error makes valid() false and stays in status(); a move never reports otherwise.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string_view>

#include "format/record.hpp"
#include "kvhost/status.hpp"

namespace kvhost::engine {

// The most records that next_batch() returns.
inline constexpr std::size_t kBatchRecords = 64;

class RecordIterator {
 public:
  virtual ~RecordIterator() = default;

  bool valid() const { return current_ != nullptr; }
  virtual void seek_to_first() = 0;
  virtual void seek_to_last() = 0;
  // To the first record at or after (key, sequence) in internal order. seek(key, kMaxSequence)
  // finds the newest version of `key`, else the next key.
  virtual void seek(std::string_view key, SequenceNumber sequence) = 0;
  // To the last record at or before (key, sequence) in internal order. seek_for_prev(key, 0) finds
  // the oldest version of `key`, else the last version of the key before.
  virtual void seek_for_prev(std::string_view key, SequenceNumber sequence) = 0;
  // Require valid().
  virtual void next() = 0;
  virtual void prev() = 0;
  const Record& record() const { return *current_; }
  // That record as a batch of one; none while the iterator is not valid.
  std::span<const Record> current() const { return {current_, valid() ? 1U : 0U}; }

  // Some records that follow the current one, or the last batch; none at the end and after an
  // error. They live until the next call. The first call requires valid(); from then on, until a
  // seek, nothing but next_batch() and status() may be asked. For long walks: each layer is called
  // once for many records.
  virtual std::span<const Record> next_batch() {
    if (valid()) next();
    return current();
  }

  // How many records after the current one are at hand and have keys below `bound` (no bound: are
  // at hand). A merge need not look at its other sources for as many steps forward.
  virtual std::size_t steps_before(std::optional<std::string_view> /*bound*/) const { return 0; }
  // seek() in three stages, called in this order with the same key. Each sets going what the next
  // would wait for, so that the sources of a merge wait for memory or device together. In between
  // the iterator stands nowhere, and any other seek may begin instead.
  virtual void prepare_seek(std::string_view /*key*/) {}
  virtual void prefetch_seek() {}
  virtual void finish_seek(std::string_view key, SequenceNumber sequence) { seek(key, sequence); }
  // `times` seeks looked here while what they were after stood in another source. For statistics.
  virtual void note_vain_seeks(uint64_t /*times*/) {}

  virtual Status status() const = 0;

 protected:
  // What record() shows; null while the iterator is not valid.
  const Record* current_ = nullptr;
};

}  // namespace kvhost::engine
