// Stands between a small engine and a policy, and shows the policy the tree of a full-sized node.
// It multiplies every size that the policy reads, and divides every size that the policy returns,
// so it needs to know nothing about the policy's options. It also replaces whatever would depend on
// this machine: the write rate, the free space, and the events that a real-time timer raises.
//
// Threads:   the engine calls the policy's methods on one thread. Any thread may call the others.
// Errors:    those of the policy.
#pragma once

#include <atomic>
#include <chrono>
#include <memory>
#include <set>
#include <string>

#include "kvhost/compaction.hpp"
#include "kvhost/detail/mutex.hpp"

namespace kvhost::kvctl {

class ScaledPolicy final : public CompactionPolicy {
 public:
  struct Observations {
    // The most space that the tree and the output of a job took together, at the engine's size.
    uint64_t peak_bytes = 0;
    uint64_t rejected_jobs = 0;
    std::string first_rejection;
    bool has_dropped_live_data = false;
    uint64_t plans = 0;
    std::chrono::steady_clock::duration planning_time{0};
  };

  ScaledPolicy(std::shared_ptr<CompactionPolicy> policy, uint64_t scale)
      : policy_(std::move(policy)), scale_(scale) {}

  void set_write_rate(uint64_t bytes_per_s) { write_bytes_per_s_ = bytes_per_s; }
  // The peak is the highest since the previous call.
  Observations take_observations();

  Result<Plan> plan(const TreeView& tree, std::span<const TreeEvent> events,
                    Deadline deadline) override;
  void job_done(const JobReport& report) override;

 private:
  std::vector<TreeEvent> repeatable_events(const TreeView& tree, std::span<const TreeEvent> events);

  const std::shared_ptr<CompactionPolicy> policy_;
  const uint64_t scale_;
  std::atomic<uint64_t> write_bytes_per_s_{0};
  uint64_t bytes_before_job_ = 0;
  std::set<uint64_t> reported_files_;

  detail::Mutex mutex_;
  Observations observed_ KVHOST_GUARDED_BY(mutex_);
};

}  // namespace kvhost::kvctl
