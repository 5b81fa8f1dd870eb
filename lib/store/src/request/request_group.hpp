// The calls that one thread makes between kvh_store.group_begin and group_submit. Reads wait
// here for a shared read barrier, and batches share the proposal or the engine's wake-up.
//
// Threads:   each thread has its own group. A submission may call back into it.
// Lifetime:  waiting calls count as work of the store, so stop() waits for their submission.
// Errors:    a call that has joined reports its failure through its `done`.
#pragma once

#include <cstdint>
#include <memory>
#include <vector>

#include "request/activity_count.hpp"
#include "request/ordering.hpp"

namespace kvhost::host {

class StoreCore;

// The engine executes no larger batch on the caller's thread.
inline constexpr uint64_t kSharedBatchBytes = uint64_t{64} << 10;

// Whether a call may wait for the group, and whether two calls may share a deadline.
bool may_share(const kvh_call& call, uint64_t now_ns);
bool are_close(uint64_t one_ns, uint64_t other_ns);

class RequestGroup {
 public:
  static void begin(StoreCore& core) noexcept;
  static void submit(StoreCore& core) noexcept;
  // The calling thread's group, or null.
  static RequestGroup* of(const StoreCore& core);

  // Returns whether a batch that is being ordered may wait for submit(), which then starts it.
  bool defer_start(const kvh_call& call, uint64_t batch_bytes);
  // Like Ordering::read_barrier().
  void add_barrier(const kvh_call& call, Ordering::BarrierDone done);

 private:
  void start_deferred() noexcept;
  void submit_barrier() noexcept;

  StoreCore* core_ = nullptr;
  ActivityCount::Guard deferred_;  // while a batch waits for its start
  kvh_call barrier_call_{};
  std::shared_ptr<std::vector<Ordering::BarrierDone>> readers_;
};

}  // namespace kvhost::host
