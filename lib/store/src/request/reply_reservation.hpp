// The memory for the result of one read or page, in the budget of the client's connection. A call
// that gets none drops its result, waits without a thread, and then reads again.
//
// Threads:   the thread that runs the call, except where noted.
// Lifetime:  keep it until the call has completed.
// Errors:    check() reports why a wait has ended without memory.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>

#include "kvhost/status.hpp"
#include "support/reply_account.hpp"
#include "support/request_memory.hpp"

namespace kvhost::host {

class StoreCore;

class ReplyReservation {
 public:
  // The transport sees the result of a call that is not pending before it makes the next call.
  ReplyReservation(StoreCore& core, uint64_t session, bool is_pending)
      : core_(core), session_(session), is_pending_(is_pending) {}
  ~ReplyReservation() { release(); }
  ReplyReservation(const ReplyReservation&) = delete;
  ReplyReservation& operator=(const ReplyReservation&) = delete;

  // Returns whether a result of this size may be passed to the transport now.
  bool cover(uint64_t bytes) { return bytes <= kTinyBytes || cover_result(bytes); }
  // How much a call may load to learn the size of its result. For more, it must reserve() first.
  uint64_t loadable_bytes() const;
  bool reserve(uint64_t bytes);
  // Requires that cover() or reserve() has failed. `retry` must keep this object alive, and only
  // post the call.
  void wait(uint64_t deadline_ns, std::function<void()> retry);
  Status check() const;
  // Any thread.
  bool is_waiting() const { return is_waiting_; }
  static Status timeout();

 private:
  using Outcome = support::ReplyAccount::Outcome;
  // Such a result takes less memory than a waiting call.
  static constexpr uint64_t kTinyBytes = 512;

  bool cover_result(uint64_t bytes);
  void release() {
    if (reserved_bytes_ != 0) account_->release(reserved_bytes_);
    reserved_bytes_ = 0;
  }

  StoreCore& core_;
  const uint64_t session_;
  const bool is_pending_;
  std::atomic<bool> is_waiting_{false};
  Outcome outcome_ = Outcome::kReserved;
  std::shared_ptr<support::ReplyAccount> account_;
  std::optional<support::RequestMemory::Charge> result_;
  uint64_t wanted_bytes_ = 0;
  uint64_t reserved_bytes_ = 0;
};

}  // namespace kvhost::host
