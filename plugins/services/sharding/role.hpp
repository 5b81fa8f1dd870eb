// What the threads of the service know about this node, in memory.
//
// Threads:   any.
#pragma once

#include <atomic>
#include <chrono>
#include <mutex>
#include <utility>

#include "group.hpp"
#include "registry.hpp"

namespace kvhost::sharding {

class Role {
 public:
  std::atomic<bool> is_leader{false};
  // The ownership record is this incarnation's, and no shard has said that it is replaced.
  std::atomic<bool> is_cleared{false};
  // The first shard's last verdict was that this group is current.
  std::atomic<bool> is_acknowledged{false};

  // Addresses of the first shard that another shard has named. They are tried first for a while.
  void set_lead(Names addresses, Clock::time_point now) {
    const std::lock_guard lock(mutex_);
    lead_ = std::move(addresses);
    lead_ends_at_ = now + std::chrono::seconds(10);
  }
  Names lead(Clock::time_point now) const {
    const std::lock_guard lock(mutex_);
    return now < lead_ends_at_ ? lead_ : Names();
  }

 private:
  mutable std::mutex mutex_;
  Names lead_;
  Clock::time_point lead_ends_at_;
};

}  // namespace kvhost::sharding
