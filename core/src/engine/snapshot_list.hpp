// The snapshots that readers hold, by sequence number.
//
// Threads:   any.
// Lifetime:  shared by the engine and its snapshots, so that a snapshot may be given back late.
#pragma once

#include <algorithm>
#include <atomic>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <vector>

#include "base/mutex.hpp"
#include "format/record.hpp"
#include "kvhost/engine/engine.hpp"

namespace kvhost::engine {

class SnapshotList : public std::enable_shared_from_this<SnapshotList> {
 public:
  // Pins what `visible` holds now. The number is read under the list's lock, so that whoever takes
  // held() sees every snapshot that could need an older number than the newest visible one.
  std::unique_ptr<Snapshot> acquire(const std::atomic<SequenceNumber>& visible);

  // Pins an older state. The caller must check afterwards that the history still covers it.
  std::unique_ptr<Snapshot> acquire_at(SequenceNumber sequence, uint64_t time_ms = 0);
  // Keeps floor() from rising above what `visible` holds now, while the result lives.
  std::unique_ptr<Snapshot> hold_floor(const std::atomic<SequenceNumber>& visible);
  // The lowest number that hold_floor() holds, or kMaxSequence.
  SequenceNumber held_floor() const { return held_floor_.load(); }

  // Flushes and compactions treat every number from the floor on as a snapshot. They read it before
  // held().
  SequenceNumber floor() const { return std::min(floor_.load(), held_floor()); }
  void set_floor(SequenceNumber floor) { floor_ = floor; }

  // Ascending, each number once.
  std::vector<SequenceNumber> held() const;
  // The lowest of those numbers and the floor.
  SequenceNumber oldest() const;
  std::size_t count() const;

  // Called after the last snapshot of a number below the floor is gone, under no lock. Set before
  // the first acquire(); withdrawn by an empty function.
  void on_release(std::function<void()> callback);

 private:
  class Handle;
  class FloorHold;
  void release(SequenceNumber sequence);

  std::atomic<SequenceNumber> floor_{kMaxSequence};
  std::atomic<SequenceNumber> held_floor_{kMaxSequence};
  mutable Mutex mutex_;
  std::multiset<SequenceNumber> floor_holds_ KVHOST_GUARDED_BY(mutex_);
  std::map<SequenceNumber, uint64_t> held_ KVHOST_GUARDED_BY(mutex_);
  std::function<void()> on_release_ KVHOST_GUARDED_BY(mutex_);
};

}  // namespace kvhost::engine
