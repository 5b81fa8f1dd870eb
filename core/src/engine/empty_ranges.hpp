// Remembers key ranges in which iterators have found only hidden records, so that later iterators
// seek past them. Without it, reading the head of a queue steps over every item that was ever
// deleted.
//
// 1. A confirmed range has no live key in any state from its `sequence` on, once `now_ms` has come.
// 2. The writer cuts each put out of the ranges before the put becomes visible.
// 3. An iterator cannot know whether a put that its snapshot does not show has landed in the range
//    that it reports. If there are such writes, the range is only proposed. From then on the writer
//    maintains it, and an iterator with a snapshot that covers those writes confirms it.
//
// Threads:   any; one writer at a time.
// Errors:    none. It forgets ranges when it is short of memory.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "base/mutex.hpp"
#include "format/record.hpp"

namespace kvhost::engine {

class EmptyRanges {
 public:
  struct Reader {
    SequenceNumber snapshot = 0;
    uint64_t now_ms = 0;
  };

  // For the writer, before it inserts a batch. Returns whether it must call note_put().
  bool begin_batch(SequenceNumber last_sequence) {
    last_write_.store(last_sequence);
    return has_ranges_.load();
  }
  void note_put(std::string_view key) noexcept;

  // `reader` has found no live key from `first` to `last`, inclusive. Its now_ms is the latest
  // expiry that this depends on.
  void note_empty(std::string_view first, std::string_view last, Reader reader) noexcept;
  // If `key` is in an empty range, returns the range's exclusive end, or its start if `is_forward`
  // is false. Raises `expired_ms` to the latest expiry that this depends on.
  std::optional<std::string> skip(std::string_view key, bool is_forward, Reader reader,
                                  uint64_t& expired_ms);

 private:
  struct Range {
    std::string end;
    SequenceNumber sequence = 0;  // of a proposed range: the last write before the proposal
    uint64_t now_ms = 0;
    bool is_confirmed = false;
    bool was_used = true;
  };
  using Ranges = std::map<std::string, Range, std::less<>>;

  Ranges::iterator find(std::string_view key) KVHOST_REQUIRES(mutex_);
  // Returns the first range that starts at or after `key`.
  Ranges::iterator split_at(std::string_view key) KVHOST_REQUIRES(mutex_);
  void cover(std::string start, const std::string& end, Reader reader) KVHOST_REQUIRES(mutex_);
  void join(std::string_view start, std::string_view end) KVHOST_REQUIRES(mutex_);
  template <typename Change>
  void change(Change apply) noexcept KVHOST_REQUIRES(mutex_);
  void trim() KVHOST_REQUIRES(mutex_);

  std::atomic<SequenceNumber> last_write_{0};
  std::atomic<bool> has_ranges_{false};
  Mutex mutex_;
  Ranges ranges_ KVHOST_GUARDED_BY(mutex_);
  std::size_t added_bytes_ KVHOST_GUARDED_BY(mutex_) = 0;  // since the last trim()
};

}  // namespace kvhost::engine
