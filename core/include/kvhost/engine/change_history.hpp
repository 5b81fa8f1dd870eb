// The newest committed changes of one engine, kept in memory up to a size limit. Pass it to the
// engine in Environment::history. A reader is only a version number, so the writer never waits for
// one. The history starts empty whenever the engine opens or its data is replaced.
//
// Threads:   the engine appends. Any thread may read, and one thread may wait.
// Lifetime:  outlives the engine. A Page keeps its bytes alive.
// Errors:    COMPACTED if the requested changes have been dropped.
#pragma once

#include <atomic>
#include <chrono>
#include <condition_variable>
#include <cstdint>
#include <deque>
#include <memory>
#include <mutex>
#include <string_view>
#include <vector>

#include "kvhost/engine/write_batch.hpp"
#include "kvhost/status.hpp"

namespace kvhost::engine {

struct Change {
  OpType type = OpType::kPut;  // kPut, kDelete or kDeleteRange
  bool has_end = true;         // false if a range delete reaches to the end of the space
  uint32_t space = 0;
  std::string_view key;    // kDeleteRange: the start
  std::string_view value;  // kDeleteRange: the end
  uint64_t version = 0;
  uint64_t batch_version = 0;  // the last version of the change's batch
  uint64_t expires_at_ms = 0;
  uint64_t time_ms = 0;      // of the change's batch
  std::string_view facts{};  // kPut in a tracked space: its side record, for key_facts()
};

class ChangeHistory {
 public:
  // Whole batches, about 64 KiB of them unless one batch is larger.
  struct Page {
    std::vector<Change> changes;
    uint64_t version = 0;  // read the next page after this version
    std::shared_ptr<const void> pin;
    // Set by the reader: a read after a version inside a batch returns all of that batch.
    bool keeps_whole_batches = false;
  };

  explicit ChangeHistory(uint64_t capacity_bytes) : capacity_bytes_(capacity_bytes) {}

  uint64_t capacity_bytes() const { return capacity_bytes_; }
  uint64_t last_version() const { return last_version_.load(); }
  // The oldest version after which all changes are still here.
  uint64_t oldest_version() const;
  // Whether all changes after `version` are still here.
  Status check(uint64_t version) const;
  // Fills `page` with the first changes after `version`. If there are none yet, page.version is
  // `version`.
  Status read(uint64_t version, Page& page) const;
  // Returns at `until`, after interrupt(), or when last_version() is above `version`.
  void wait(uint64_t version, std::chrono::steady_clock::time_point until);
  void interrupt();

  // For the engine. No change has a version between `last_write` and `version`, although changes
  // that were lost may have had one.
  void reset(uint64_t last_write, uint64_t version);
  // For the engine: one resolved batch. A batch that does not fit empties the history.
  void append(std::string_view payload) noexcept;
  // For the engine, after a group of batches. It wakes the waiting thread.
  void publish(uint64_t version) noexcept;

 private:
  struct Chunk;
  Status check_locked(uint64_t version) const;
  void start_chunk(std::size_t bytes, uint64_t after_version);

  const uint64_t capacity_bytes_;
  std::atomic<uint64_t> last_version_{0};
  std::atomic<bool> wants_wakeup_{false};
  Chunk* tail_ = nullptr;  // the writer's

  mutable std::mutex mutex_;
  std::deque<std::shared_ptr<Chunk>> chunks_;
  uint64_t bytes_ = 0;
  uint64_t oldest_version_ = 0;
  uint64_t same_as_oldest_ = 0;  // a version with the same state as oldest_version_

  std::mutex wait_mutex_;
  std::condition_variable woken_;
  bool is_interrupted_ = false;
};

}  // namespace kvhost::engine
