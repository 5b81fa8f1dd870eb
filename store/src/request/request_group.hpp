// The calls that one thread makes between kvh_store.group_begin and group_submit. Small puts,
// deletes and increments without conditions wait here for a shared batch, and reads for a shared
// read barrier. Other writes have their own batches, which share the proposal or the engine's
// wake-up.
//
// 1. A call is admitted and authorized by itself before it joins.
// 2. Writes keep their order, because a write that cannot join first submits those that wait.
// 3. A read first submits the waiting writes if one of them may have its key.
//
// Threads:   each thread has its own group. A submission may call back into it.
// Lifetime:  waiting calls count as work of the store, so stop() waits for their submission.
// Errors:    a call that has joined reports its failure through its `done`.
#pragma once

#include <bitset>
#include <cstdint>
#include <memory>
#include <span>
#include <vector>

#include "request/activity_count.hpp"
#include "request/ordering.hpp"
#include "request/request_checks.hpp"
#include "request/shared_write.hpp"
#include "shard/write_route.hpp"

namespace kvhost::host {

class RequestGroup {
 public:
  static void begin(StoreCore& core) noexcept;
  static void submit(StoreCore& core) noexcept;
  // The calling thread's group, or null.
  static RequestGroup* of(const StoreCore& core);

  // The start of a write. Consecutive writes share one reading of the clock, and so a deadline.
  uint64_t start_time_ns() {
    if (timed_writes_++ % kWritesPerReading == 0) start_time_ns_ = monotonic_ns();
    return start_time_ns_;
  }
  // Admits a route by the ownership record of the waiting writes, which saves looking it up again.
  // If that record is outdated, the fence fails. Returns false unless the record serves the route.
  bool admit(WriteRoute& route) const;
  // Returns false if the caller must submit the write itself. `call` has its deadline.
  bool add_write(const kvh_call& call, const WriteInput& input, const WriteRoute& route,
                 const PendingFacts& facts, kvh_result_sink sink);
  // Returns whether a batch that is being ordered may wait for submit(), which then starts it.
  bool defer_start(const kvh_call& call, uint64_t batch_bytes);
  // Like Ordering::read_barrier().
  void add_barrier(const kvh_call& call, Ordering::BarrierDone done);
  [[gnu::noinline]] void submit_writes() noexcept;
  void submit_writes_to(std::span<const kvh_bytes> keys) noexcept;

 private:
  static constexpr std::size_t kKeyBits = 32768;
  static constexpr uint64_t kWritesPerReading = 512;

  bool has_writes() const { return writes_ != nullptr && !writes_->members.empty(); }
  void start_deferred() noexcept;
  void submit_barrier() noexcept;

  StoreCore* core_ = nullptr;
  std::unique_ptr<SharedBatch> writes_;
  std::bitset<kKeyBits> written_keys_;  // by hash
  uint64_t timed_writes_ = 0;
  uint64_t start_time_ns_ = 0;
  ActivityCount::Guard waiting_;   // while there are writes
  ActivityCount::Guard deferred_;  // while a batch waits for its start
  kvh_call barrier_call_{};
  std::shared_ptr<std::vector<Ordering::BarrierDone>> readers_;
};

}  // namespace kvhost::host
