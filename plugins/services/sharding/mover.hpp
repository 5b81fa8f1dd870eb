// Takes this group through its part in a move: as the source from the copy to the clean-up, and as
// the target through the deletion of an aborted import. It runs on the leader.
//
// 1. Every change of the ownership record is conditional on the record that the mover has read, so
//    two movers cannot both succeed, and any node can continue where another has stopped.
// 2. The release is the commit point. It is conditional on the freeze whose changes were copied.
// 3. The mover reads the target's cursor first and its own record afterwards. A mover that wakes
// late
//    therefore holds either an outdated cursor or the knowledge that the copy is over.
//
// Threads:   step() on the worker's thread, and progress() on any.
#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>
#include <utility>

#include "copier.hpp"
#include "kvhost/context.hpp"
#include "role.hpp"
#include "settings.hpp"
#include "worker.hpp"

namespace kvhost::sharding {

class Mover {
 public:
  Mover(const Context& context, const Settings& settings, const Group& group, Worker& worker,
        const Role& role);

  // Works until the group has nothing to do, or something fails.
  Status step();
  // The keys that have been copied, and an estimate of their total.
  std::pair<uint64_t, uint64_t> progress() const { return {copied_keys_, total_keys_}; }

 private:
  bool may_work() const { return role_.is_leader && role_.is_cleared && !worker_.is_stopping(); }
  Status enter(Stored<Ownership>& own, MoveStage stage);
  Status begin(Stored<Ownership>& own, const SlotMove& move);
  Status copy(Stored<Ownership>& own, const ShardMap& map);
  // Returns false if the move was cancelled or this node must stop.
  Result<bool> catch_up(Copier& copier);
  Status freeze_and_release(Stored<Ownership>& own, Copier& copier);
  void record_pause();
  Status hand_over(Stored<Ownership>& own, const ShardMap& map);
  Status delete_moving_keys(Stored<Ownership>& own);

  const Group& group_;
  Worker& worker_;
  const Role& role_;
  const Log log_;
  const Series moved_bytes_;
  const Series pauses_;
  Link link_;
  SentKeys sent_;
  std::atomic<uint64_t> copied_keys_{0};
  std::atomic<uint64_t> total_keys_{0};
  Clock::time_point frozen_at_;
  // A time at or after the release of the move `timed_epoch_`. The target's clock must pass it.
  uint64_t release_time_ms_ = 0;
  uint64_t timed_epoch_ = 0;
};

}  // namespace kvhost::sharding
