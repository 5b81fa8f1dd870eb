// The leader's thread that ends overdue leases, and deletes the expired keys of tracked spaces.
//
// 1. It keeps nothing about single leases or keys, so any new leader continues its work.
// 2. Each of its writes names the version that it has read, so a deposed leader cannot end a lease
//    that has been renewed, or delete a key that has been written again.
// 3. All leases get their whole TTL again after anything that may have kept clients from renewing
//    them or has moved the clock: a new leader, a pause, a slow or failed write, or a leap of
//    the time.
//
// Threads:   start() and stop() on the control thread; the rest on any.
// Lifetime:  borrows the core until stop().
// Errors:    the next round repeats what has failed.
#pragma once

#include <atomic>
#include <chrono>
#include <condition_variable>
#include <cstdint>
#include <mutex>
#include <string>
#include <thread>
#include <vector>

#include "kvhost/engine/engine.hpp"

namespace kvhost::host {

class StoreCore;

class ExpiryKeeper {
 public:
  // A lease ends this much after its TTL, so that a smaller leap of the time cannot end it early.
  static constexpr int64_t kMarginMs = 250;

  explicit ExpiryKeeper(StoreCore& core) : core_(core) {}
  ~ExpiryKeeper() { stop(); }
  ExpiryKeeper(const ExpiryKeeper&) = delete;
  ExpiryKeeper& operator=(const ExpiryKeeper&) = delete;

  void start();
  void stop();
  // No lease is timed from before this, in the store's time.
  uint64_t timed_since_ms() const { return timed_since_ms_; }

  // One round, for a caller that has not started the thread. It blocks, and returns whether more
  // work is due. `monotonic_ms` is a clock that does not leap.
  bool run_round(uint64_t monotonic_ms);

 private:
  struct Work {
    std::vector<engine::WriteBatch> batches;
    std::size_t closes = 0;  // the first batches close leases
    bool is_idle = true;     // nothing will become due without a write
  };

  void run();
  // Returns whether this node leads.
  bool observe(uint64_t now_ms, uint64_t monotonic_ms);
  Status collect_leases(engine::Engine& engine, uint64_t now_ms, Work& work);
  static Status collect_expired(engine::Engine& engine, uint32_t space, uint64_t now_ms,
                                Work& work);
  bool can_write_promptly();
  // Returns whether all batches have been evaluated.
  bool submit(const Work& work);

  StoreCore& core_;
  std::atomic<uint64_t> timed_since_ms_{UINT64_MAX};
  std::thread thread_;

  // The thread's own.
  bool must_restart_ = true;
  std::string leader_;
  int64_t clock_offset_ms_ = 0;
  uint64_t idle_version_ = UINT64_MAX;  // the state in which the last round found nothing to time
  std::chrono::nanoseconds scan_time_{0};

  std::mutex mutex_;
  std::condition_variable changed_;
  std::size_t in_flight_ = 0;
  bool has_failed_ = false;
  bool is_stopping_ = false;
};

}  // namespace kvhost::host
