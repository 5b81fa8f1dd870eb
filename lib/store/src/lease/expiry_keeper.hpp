// The leader's thread that ends overdue leases, and deletes the expired keys of tracked spaces.
//
// 1. It keeps nothing about single leases or keys, so any new leader continues its work.
// 2. Each of its writes names the version that it has read, so a deposed leader cannot end a lease
//    that has been renewed, or delete a key that has been written again.
// 3. Leases age only while writes succeed, which it checks by storing the uptime regularly. A new
//    leader, a failed write, and a round that is much slower than the last are interruptions.
// 4. Every round with a successful write adds uptime, however slow it is, so every lease ends.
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
#include "lease/lease_clock.hpp"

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
  const LeaseClock& clock() const { return clock_; }

  // One round, for a caller that has not started the thread. It blocks, and returns whether more
  // work is due. `monotonic_ms` is a clock that does not leap.
  bool run_round(uint64_t monotonic_ms);

 private:
  struct Work {
    std::vector<engine::WriteBatch> batches;
    std::size_t closes = 0;                   // the first batches close leases
    bool is_idle = true;                      // nothing will become due without a write
    uint64_t oldest_renewal_ms = UINT64_MAX;  // both of the open leases
    uint64_t shortest_ttl_ms = UINT64_MAX;
  };
  // What the next round needs to know in order to account for the time in between.
  struct Round {
    uint64_t now_ms = 0;
    uint64_t monotonic_ms = 0;
    bool has_written = false;
    bool has_failed = false;             // none of its writes was evaluated
    std::chrono::milliseconds delay{0};  // beyond its scan and its pause
  };

  void run();
  // Ends the last round and begins the next. Returns whether this node leads.
  bool observe(uint64_t now_ms, uint64_t monotonic_ms);
  Status collect_leases(engine::Engine& engine, const LeaseTime& time, Work& work);
  static Status collect_expired(engine::Engine& engine, uint32_t space, uint64_t now_ms,
                                Work& work);
  bool is_heartbeat_due(const LeaseTime& time, const Work& work) const;
  bool may_store_uptime();
  engine::WriteBatch heartbeat(LeaseTime time, const Work& work);
  // Returns whether more work may be due.
  bool execute(const LeaseTime& time, Work work);
  // Returns whether all batches have been evaluated.
  bool submit(const Work& work);

  StoreCore& core_;
  LeaseClock clock_;
  std::thread thread_;

  // The thread's own.
  Round round_{.has_failed = true};
  std::chrono::milliseconds write_delay_{0};  // of the last round that has written
  uint64_t heartbeat_at_ms_ = 0;
  bool may_store_uptime_ = false;
  std::string leader_;
  uint64_t idle_version_ = UINT64_MAX;  // the state in which the last round found nothing to time
  std::chrono::nanoseconds scan_time_{0};

  std::mutex mutex_;
  std::condition_variable changed_;
  std::size_t in_flight_ = 0;
  std::size_t evaluated_ = 0;
  bool is_stopping_ = false;
};

}  // namespace kvhost::host
