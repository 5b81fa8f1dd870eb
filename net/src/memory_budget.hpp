// The back pressure of the node's budget for requests. While the budget is exceeded:
//
//   1. Of the connections that hold a large incomplete request, only the first in line is read. It
//      goes to the back when it sends a reply, and it is closed if its client stalls. It too must
//      wait while earlier writes take more than a quarter of the budget, unless those are stuck.
//   2. If unread replies are the cause, no connection is read, because any small request can have a
//      large reply. A client that takes none of its replies is closed. If the condition lasts, the
//      client with the most unread bytes is closed too.
//   3. A large reply that the store has read from the disk waits for its share of the budget.
//
// The first in line and the largest reply are exempt, so a request or reply of any size can finish.
// So is an HTTP/2 connection that must be read before it can send its replies.
//
// Threads:   any; a Share belongs to one thread. A connection that holds little takes no lock.
//            admit_reply() blocks, so a loop must not call it.
#pragma once

#include <atomic>
#include <chrono>
#include <condition_variable>
#include <cstdint>
#include <list>
#include <memory>
#include <mutex>
#include <set>

#include "kvhost/context.hpp"
#include "loop_probe.hpp"
#include "support/request_memory.hpp"

namespace kvhost::net {

class MemoryBudget {
 public:
  static constexpr uint64_t kFreeBytes = support::RequestMemory::kFreeBytes;
  static constexpr uint64_t kPollNs = 100'000'000;

  // One connection's part. Set it to zero before it is destroyed.
  class Share {
   public:
    bool is_large() const { return input_ + output_ != 0; }

   private:
    friend class MemoryBudget;
    uint64_t input_ = 0;
    uint64_t output_ = 0;
    std::list<const Share*>::iterator place_;  // in the line, while input_ is not 0
    uint64_t polled_ns_ = 0;
    // How long must_close() has seen each condition last.
    uint64_t not_sending_ns_ = 0;
    uint64_t not_reading_ns_ = 0;
    uint64_t clogged_ns_ = 0;
  };
  // How long a client has been making no progress; 0 if the node is not waiting for it.
  struct Stall {
    uint64_t sending_ns = 0;
    uint64_t reading_ns = 0;
  };

  explicit MemoryBudget(std::shared_ptr<support::RequestMemory> memory)
      : memory_(std::move(memory)), limit_(memory_->limit()) {}
  uint64_t limit() const { return limit_; }
  void report_to(Series gauge);
  LoopProbe& loops() { return loops_; }

  void set(Share& share, uint64_t input_bytes, uint64_t output_bytes, uint64_t now_ns);
  // Blocks until a reply of this size fits, or returns false at the deadline. The bytes then count
  // until a connection sends them.
  bool admit_reply(uint64_t bytes, std::chrono::steady_clock::time_point deadline);
  void note_reply(Share& share, uint64_t bytes);
  bool may_read(const Share& share, uint64_t now_ns);
  // Call it every kPollNs while the share is large. A late call counts as two intervals at most,
  // because a client cannot make progress while the node is busy or paused.
  bool must_close(Share& share, Stall stall, uint64_t now_ns);

 private:
  void update(Share& share, uint64_t input, uint64_t output, uint64_t now_ns);
  bool must_wait_for_backlog(uint64_t now_ns);
  // Requires mutex_.
  void expire_admissions(std::chrono::steady_clock::time_point now);

  const std::shared_ptr<support::RequestMemory> memory_;
  const uint64_t limit_;
  std::atomic<uint64_t> clogged_since_ns_{0};  // 0: rule 2 does not apply
  std::atomic<const Share*> first_{nullptr};
  LoopProbe loops_;

  std::mutex mutex_;
  uint64_t input_ = 0;
  uint64_t output_ = 0;
  uint64_t admitted_ = 0;  // on their way to a connection
  std::chrono::steady_clock::time_point admitted_at_;
  bool has_probed_ = false;  // since admitted_at_
  uint64_t drain_steps_ = 0;
  uint64_t backlog_patience_ns_ = 0;  // when to stop waiting if drain_steps_ stays; 0: not waiting
  std::condition_variable room_;
  std::list<const Share*> line_;
  std::multiset<uint64_t> outputs_;
  Series gauge_;
};

}  // namespace kvhost::net
