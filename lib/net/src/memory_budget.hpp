// The back pressure of the node's budget for requests. While the budget is exceeded:
//
//   1. Of the connections that hold a large incomplete request, only the first in line is read. It
//      goes to the back when it sends a reply, and it is closed if its client stalls. It too must
//      wait while earlier writes take more than a quarter of the budget, unless those are stuck.
//   2. If unread replies are the cause, their connections are not read, and large reads wait in the
//      store (reply_ledger.hpp). A client that takes none of its replies is closed. If the
//      condition lasts, the client with the most unread bytes is closed too.
//   3. Replies that do not come from a read cannot wait in the store. A transport can wait before
//      it makes one: while replies alone exceed the budget, a connection with large output gets
//      no deadline, even if it is paused. If such replies take twice the budget, no connection is
//      read.
//
// The first in line *lags* while the node waits for its bytes and another request waits for the
// turn. The bytes that it sends reduce its lag. After a short lag it goes to the back, if memory
// allows another incomplete request. Otherwise only closing it frees memory, which happens if it
// stays behind even the minimum rate.
//
// The first in line and the largest reply are exempt, so a request or reply of any size can finish.
// So is an HTTP/2 connection that must be read before it can send its replies.
//
// Threads:   any; a Share belongs to one thread, except in change_replies(). A connection that
//            holds little takes no lock.
#pragma once

#include <atomic>
#include <cstdint>
#include <list>
#include <memory>
#include <mutex>

#include "kvhost/assert.hpp"
#include "kvhost/context.hpp"
#include "kvhost/net/net_service.hpp"
#include "reply_ledger.hpp"
#include "support/request_memory.hpp"

namespace kvhost::net {

class MemoryBudget {
 public:
  static constexpr uint64_t kFreeBytes = support::RequestMemory::kFreeBytes;
  static constexpr uint64_t kPollNs = 100'000'000;

  // One connection's part. Set it to zero before it is destroyed.
  class Share {
   public:
    bool is_large() const { return input_ + replies_.output != 0; }

   private:
    friend class MemoryBudget;
    uint64_t input_ = 0;
    ReplyLedger::Entry replies_;
    std::list<const Share*>::iterator place_;  // in the line, while input_ is not 0
    uint64_t polled_ns_ = 0;
    // How long must_close() has seen each condition last.
    uint64_t not_sending_ns_ = 0;
    uint64_t not_reading_ns_ = 0;
    uint64_t clogged_ns_ = 0;
    uint64_t clog_ = 0;          // the number of the clog that clogged_ns_ measures
    uint64_t lag_ns_ = 0;        // in this turn
    uint64_t shortfall_ns_ = 0;  // the same, but behind the minimum rate
    uint64_t received_ns_ = 0;
    bool has_lagged_ = false;  // since it joined the line; guarded by mutex_
  };
  // How long a client has been making no progress; 0 if the node is not waiting for it.
  struct Stall {
    uint64_t sending_ns = 0;
    uint64_t reading_ns = 0;
    uint64_t received_bytes = 0;  // since the last poll
    bool awaits_input = false;    // the node has read all that the client has sent
    bool is_held_back = false;    // input has arrived, and may_read() withholds it
  };

  // `min_rate` is in bytes per second.
  explicit MemoryBudget(std::shared_ptr<support::RequestMemory> memory,
                        uint64_t min_rate = kDefaultMinSendRate)
      : memory_(std::move(memory)), limit_(memory_->limit()), min_rate_(min_rate), ledger_(limit_) {
    KVHOST_ASSERT(min_rate != 0, "the minimum rate of a sender is 0");
  }
  uint64_t limit() const { return limit_; }
  void report_to(Series gauge);

  // `awaits_client` is false if the transport holds all the output back for its own reasons.
  void set(Share& share, uint64_t input_bytes, uint64_t output_bytes, uint64_t now_ns,
           bool awaits_client = true);
  // Calls `change(ledger, entry)` under the lock, and then resumes the reads whose wait is over.
  template <typename Change>
  void change_replies(Share& share, Change change) {
    std::unique_lock lock(mutex_);
    change(ledger_, share.replies_);
    resume_reads(lock);
  }
  bool postpones_deadline(const Share& share) const {
    return share.replies_.output != 0 && has_excess_output_;
  }
  void note_reply(Share& share);
  bool may_read(const Share& share, uint64_t now_ns);
  bool has_turn(const Share& share) const { return first_ == &share && memory_->is_exceeded(); }
  // Call it every kPollNs while the share is large. A late call counts as two intervals at most,
  // because a client cannot make progress while the node is busy or paused.
  bool must_close(Share& share, Stall stall, uint64_t now_ns);

 private:
  // Releases the lock.
  void resume_reads(std::unique_lock<std::mutex>& lock);
  bool must_wait_for_backlog(uint64_t now_ns);
  // The client keeps sending although it leaves its replies unread.
  bool is_far_ahead(const Share& share) const {
    return share.replies_.awaits_client && share.input_ > limit_;
  }
  // These require mutex_.
  void update_clog();
  bool is_overfull() const { return input_ > limit_ + limit_ / 2; }
  void pass_turn(Share& share);
  void track_lag(Share& share, const Stall& stall, uint64_t elapsed_ns, uint64_t now_ns);
  bool has_stalled(const Share& share) const;

  const std::shared_ptr<support::RequestMemory> memory_;
  const uint64_t limit_;
  const uint64_t min_rate_;
  std::atomic<bool> is_clogged_{false};  // rule 2
  std::atomic<bool> is_flooded_{false};  // rule 3
  std::atomic<bool> has_excess_output_{false};
  std::atomic<const Share*> first_{nullptr};

  std::mutex mutex_;  // guards the members below
  uint64_t input_ = 0;
  uint64_t output_ = 0;
  uint64_t clogs_ = 0;
  uint64_t drain_steps_ = 0;
  uint64_t backlog_patience_ns_ = 0;  // when to stop waiting if drain_steps_ stays; 0: not waiting
  uint64_t contended_until_ns_ = 0;   // a request in line was recently seen to wait for the turn
  uint64_t impatient_until_ns_ = 0;   // a slow sender was closed recently
  std::list<const Share*> line_;
  ReplyLedger ledger_;
  Series gauge_;
};

}  // namespace kvhost::net
