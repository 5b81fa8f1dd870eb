// Measures the age of leases in uptime: that which earlier leaders have stored, that which this
// node has confirmed as the leader, and the time since the last interruption.
//
// Threads:   any.
// Errors:    an unreadable record counts as empty, which can only prolong a lease.
#pragma once

#include <cstdint>
#include <mutex>
#include <optional>

#include "kvhost/engine/engine.hpp"
#include "lease/lease_records.hpp"
#include "lease/uptime.hpp"

namespace kvhost::host {

// One reading of the clock. All times are the store's.
struct LeaseTime {
  // After an interruption, an owner has this long to find the leader. All interruptions together
  // prolong a lease by no more uptime than this, or frequent ones would keep it forever.
  static constexpr int64_t kGraceMs = 3'000;

  uint64_t now_ms = 0;
  uint64_t interrupted_at_ms = 0;
  Uptime uptime;
  std::optional<uint64_t> record_version;  // 0 without a record, and empty if it is unreadable

  // It is negative when the lease is overdue.
  int64_t remaining_ms(const LeaseState& lease) const;
  // Whether a stored time dates from before the store's time was rewound.
  bool is_in_future(uint64_t moment_ms) const;
  // Stores the uptime, or deletes the record if there is none. Its condition fails if another
  // leader has written the record since.
  engine::WriteBatch record_batch() const;
};

class LeaseClock {
 public:
  // It reads from the disk.
  LeaseTime read(engine::Engine& engine, uint64_t now_ms) const;
  // Records that this node has accepted writes from the last call of resume() until `to_ms`.
  void confirm(uint64_t to_ms);
  // Discards the unconfirmed time before `now_ms`. An interruption also begins a grace period.
  void resume(uint64_t now_ms, bool was_interrupted);

 private:
  mutable std::mutex mutex_;
  Uptime confirmed_;
  uint64_t resumed_at_ms_ = UINT64_MAX;
  uint64_t interrupted_at_ms_ = UINT64_MAX;
};

}  // namespace kvhost::host
