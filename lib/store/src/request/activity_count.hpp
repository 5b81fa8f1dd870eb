// Counts what is going on, and lets one wait until nothing is.
//
// Threads:   any. After a wait that saw zero the object may be destroyed, though the thread that
// left
//            last is still on its way out of leave().
#pragma once

#include <atomic>
#include <chrono>
#include <condition_variable>
#include <cstdint>
#include <mutex>
#include <utility>

#include "kvhost/assert.hpp"

namespace kvhost::host {

class ActivityCount {
 public:
  // Counts as one activity while it lives, and so does each copy.
  class Guard {
   public:
    Guard() = default;
    explicit Guard(ActivityCount* count) : count_(count) {
      if (count_ != nullptr) count_->enter();
    }
    Guard(const Guard& other) : Guard(other.count_) {}
    Guard(Guard&& other) noexcept : count_(std::exchange(other.count_, nullptr)) {}
    Guard& operator=(Guard other) noexcept {
      std::swap(count_, other.count_);
      return *this;
    }
    ~Guard() {
      if (count_ != nullptr) count_->leave();
    }
    explicit operator bool() const { return count_ != nullptr; }

   private:
    ActivityCount* count_ = nullptr;
  };

  [[nodiscard]] Guard hold() { return Guard(this); }
  // Wraps a callback that runs at most once. It counts until it has run and released its captures.
  template <typename Callback>
  auto counted(Callback callback) {
    return [guard = hold(), callback = std::move(callback)](const auto&... arguments) mutable {
      const Guard running = std::move(guard);
      Callback once = std::move(callback);
      once(arguments...);
    };
  }

  // The count before.
  uint64_t enter() { return count_.fetch_add(1, std::memory_order_acq_rel); }
  void leave() {
    uint64_t count = count_.load(std::memory_order_relaxed);
    while (count > 1) {
      if (count_.compare_exchange_weak(count, count - 1, std::memory_order_acq_rel)) return;
    }
    // Zero is reached under the lock alone: whoever sees it there knows that nobody is inside.
    const std::lock_guard lock(mutex_);
    const uint64_t before = count_.fetch_sub(1, std::memory_order_acq_rel);
    KVHOST_INVARIANT(before != 0, "an activity has ended more often than it began");
    if (before == 1) zero_.notify_all();
  }
  uint64_t count() const { return count_.load(std::memory_order_acquire); }

  void wait() {
    std::unique_lock lock(mutex_);
    zero_.wait(lock, [&] { return count() == 0; });
  }
  // False when something was still going on at the deadline.
  bool wait_until(std::chrono::steady_clock::time_point deadline) {
    std::unique_lock lock(mutex_);
    return zero_.wait_until(lock, deadline, [&] { return count() == 0; });
  }

 private:
  std::atomic<uint64_t> count_{0};
  std::mutex mutex_;
  std::condition_variable zero_;
};

}  // namespace kvhost::host
