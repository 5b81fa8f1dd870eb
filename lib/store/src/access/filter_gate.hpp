// Runs the chain of write filters. Every write of a client passes through here, so no transport
// needs to know about filters.
//
// Threads:   any; set_chain() on one at a time. The filters are called under no lock.
// Lifetime:  borrows the core.
// Errors:    those of ChainedFilter. The arguments must have passed request_checks.hpp.
#pragma once

#include <atomic>
#include <memory>
#include <mutex>

#include "request/filter_chain.hpp"
#include "request/store_core.hpp"

namespace kvhost::host {

class FilterGate {
 public:
  explicit FilterGate(StoreCore& core) : core_(core) {}

  // After the return, only the checks that have already begun refer to the previous chain.
  void set_chain(FilterChain chain);
  bool has_filters() const { return has_filters_.load(std::memory_order_acquire); }

  Status check(const kvh_call& call, const WriteInput& input, const CallTime& time) const;
  // Answers a write that check() has refused, and follows KVH_PENDING.
  int32_t refuse(RequestKind kind, const kvh_call& call, const CallTime& time,
                 const Status& refusal, kvh_done done, kvh_error* error);

 private:
  std::shared_ptr<const FilteredClient> bind(const SessionClient& client) const;
  uint64_t next_delay_ns(uint64_t now_ns);

  StoreCore& core_;
  std::atomic<bool> has_filters_{false};
  std::atomic<bool> sees_deletes_{false};  // some filter does
  mutable std::mutex mutex_;               // may be taken under a session's mutex
  FilterChain chain_;
  std::atomic<uint64_t> last_due_ns_{0};  // of the delayed refusals
};

}  // namespace kvhost::host
