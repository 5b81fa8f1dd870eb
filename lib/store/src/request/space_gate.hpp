// Keeps new data off a full disk, so that the space that is left suffices for deletes and for the
// small records of services. It decides before a batch is ordered, so replicas never differ.
//
// Threads:   any.
// Errors:    NO_SPACE: the batch was not executed.
#pragma once

#include <atomic>
#include <mutex>

#include "kvhost/engine/engine.hpp"
#include "kvhost/status.hpp"

namespace kvhost::host {

class SpaceGate {
 public:
  // Refuses a batch that adds data while the disk of `engine` is full, or the cluster's disks are.
  Status admit(engine::Engine& engine, const engine::WriteBatch& batch) const;
  // Sets why the disks of other members forbid new data. OK lifts that.
  void set_cluster_refusal(Status refusal);
  // Why a write that adds data would fail: a fault of the engine, or the cluster's refusal.
  Status refusal(engine::Engine& engine) const;

 private:
  std::atomic<bool> is_cluster_full_{false};
  mutable std::mutex mutex_;
  Status cluster_refusal_;
};

}  // namespace kvhost::host
