// Carries resolved batches from the leader of the writes to the history's thread.
//
// 1. append() never waits. Writers call wait_for_space() earlier, where they may be stalled.
// 2. The waits for the history's thread add up to at most `patience` until it finishes a round.
//    After that nobody waits, and a full queue drops its batches and records a gap.
//
// Threads:   any.
// Errors:    none. A failed allocation is a gap too.
#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "base/mutex.hpp"

namespace kvhost::engine {

class HistoryQueue {
 public:
  // The last write that was dropped.
  struct Gap {
    uint64_t version = 0;
    uint64_t time_ms = 0;
  };
  struct Work {
    std::optional<Gap> gap;  // precedes the pages
    std::vector<std::string> pages;
  };
  struct Round {
    uint64_t sync_request = 0;
    bool must_sync = false;
  };

  HistoryQueue(uint64_t capacity_bytes, std::chrono::milliseconds patience)
      : capacity_bytes_(capacity_bytes), patience_(patience) {}

  void append(std::span<const std::string_view> batches) noexcept;
  bool has_space() const { return bytes_.load(std::memory_order_relaxed) < capacity_bytes_; }
  // Waits for at most `slice`, and returns whether the caller may write.
  bool wait_for_space(std::chrono::milliseconds slice);
  // Returns false if the sync of the batches appended so far is overdue.
  bool wait_until_synced();

  // The pages count against the capacity until release().
  Work take();
  void release(const Work& work);
  // Like release(), for work that could not be written. The next work begins with a gap.
  void lose(const Work& work) noexcept;
  // For the history's thread. It returns nothing after stop().
  std::optional<Round> begin_round(std::chrono::milliseconds longest_wait);
  void end_round(const Round& round);
  void stop();

 private:
  void add(std::string_view batch) KVHOST_REQUIRES(mutex_);
  // Returns false instead of waiting once the patience is used up.
  bool wait_for_round(std::chrono::milliseconds slice) KVHOST_REQUIRES(mutex_);

  const uint64_t capacity_bytes_;
  const std::chrono::milliseconds patience_;
  std::atomic<uint64_t> bytes_{0};  // changed under the mutex

  Mutex mutex_;
  CondVar work_due_;
  CondVar round_ended_;
  Work work_ KVHOST_GUARDED_BY(mutex_);
  std::chrono::milliseconds waited_ KVHOST_GUARDED_BY(mutex_){0};
  uint64_t requested_syncs_ KVHOST_GUARDED_BY(mutex_) = 0;
  uint64_t finished_syncs_ KVHOST_GUARDED_BY(mutex_) = 0;
  bool is_due_ KVHOST_GUARDED_BY(mutex_) = false;
  bool is_stopped_ KVHOST_GUARDED_BY(mutex_) = false;
};

}  // namespace kvhost::engine
