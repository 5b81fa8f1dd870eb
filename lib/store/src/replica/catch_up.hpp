// Decides whether a replica has caught up: it must have applied everything that the leader had
// committed at some moment in the last few seconds. A limit on the number of entries would not do,
// because entries differ in size by many orders of magnitude.
//
// Threads:   any. Under steady writes it needs several samples within kMaxLagNs.
#pragma once

#include <cstdint>
#include <mutex>

namespace kvhost::host {

class CatchUp {
 public:
  // The default request timeout. A replica that lags further cannot serve linearizable reads.
  static constexpr uint64_t kMaxLagNs = 5'000'000'000;

  // Returns whether the replica has caught up. `leader_commit` is 0 if it is not known.
  bool sample(uint64_t leader_commit, uint64_t applied, uint64_t now_ns) {
    const std::lock_guard lock(mutex_);
    if (goal_ != 0 && applied >= goal_) {
      current_until_ns_ = goal_ns_ + kMaxLagNs;
      goal_ = 0;
    }
    if (leader_commit != 0 && applied >= leader_commit) {
      current_until_ns_ = now_ns + kMaxLagNs;
      goal_ = 0;
    } else if (goal_ == 0) {
      goal_ = leader_commit;
      goal_ns_ = now_ns;
    }
    return now_ns < current_until_ns_;
  }

 private:
  std::mutex mutex_;
  uint64_t goal_ = 0;  // the leader's commit index at goal_ns_, or 0
  uint64_t goal_ns_ = 0;
  uint64_t current_until_ns_ = 0;
};

}  // namespace kvhost::host
