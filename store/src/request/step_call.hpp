// A pending call that consists of several steps, such as a read barrier, a read from the disk and a
// write. Each step either starts the next one, completes the call, or returns a failure.
//
// Threads:   one step at a time, on any thread. Only a step that on_lane() started may block.
// Lifetime:  a step that is waiting keeps the call alive, and counts as work of the store. No step
//            runs after the call has been given up.
// Errors:    a missed deadline is OUTCOME_UNKNOWN once the call has submitted a write.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>

#include "request/store_core.hpp"

namespace kvhost::host {

// Orders `batch`, and calls `then` once this node has applied the outcome.
void submit_and_apply(StoreCore& core, const engine::WriteBatch& batch, uint64_t deadline_ns,
                      std::function<void(const WriteOutcome&)> then);

class StepCall final : public PendingCall {
 public:
  using Step = std::function<Status(StepCall&)>;
  using WriteStep = std::function<Status(StepCall&, const WriteOutcome&)>;

  // Makes an admitted call pending and runs `first`. It follows KVH_PENDING.
  static int32_t start(StoreCore& core, RequestKind kind, const kvh_call& call,
                       const CallTime& time, kvh_done done, kvh_error* error, const Step& first);

  StoreCore& core() const { return core_; }
  engine::Engine& engine() const { return *core_.engine.load(std::memory_order_acquire); }
  // It has the deadline, and neither a request id nor a trace.
  const kvh_call& call() const { return call_; }

  // Waits for the call's read level.
  Status after_barrier(Step next);
  Status on_lane(Step next);
  Status after_write(const engine::WriteBatch& batch, WriteStep next);
  // Calls `deliver` to fill the sink, unless the call has been given up.
  Status complete(const std::function<Status()>& deliver);

  Status abandoned(Abandon why) const override;

 protected:
  ~StepCall() override = default;

 private:
  StepCall(StoreCore& core, const PendingFacts& facts, const kvh_call& call);
  void run(const Step& step) noexcept;

  StoreCore& core_;
  kvh_call call_;
  Step on_lane_;
  std::atomic<bool> has_written_{false};
};

}  // namespace kvhost::host
