// Submits one batch, without routing it, and waits for its outcome.
//
// Threads:   one that may block.
#pragma once

#include <condition_variable>
#include <mutex>
#include <optional>
#include <utility>

#include "request/store_core.hpp"

namespace kvhost::host {

class WaitingWrite final : public OutcomeHandler {
 public:
  WriteOutcome run(StoreCore& core, const engine::WriteBatch& batch, uint64_t deadline_ns = 0) {
    if (Status refusal = core.check_space(batch); !refusal) return WriteOutcome::of(refusal);
    core.submit(internal_call(deadline_ns), batch, *this);
    std::unique_lock lock(mutex_);
    done_.wait(lock, [&] { return outcome_.has_value(); });
    return std::move(*outcome_);
  }

  void on_outcome(WriteOutcome outcome) noexcept override {
    const std::lock_guard lock(mutex_);
    outcome_ = std::move(outcome);
    done_.notify_one();
  }

 private:
  std::mutex mutex_;
  std::condition_variable done_;
  std::optional<WriteOutcome> outcome_;
};

}  // namespace kvhost::host
