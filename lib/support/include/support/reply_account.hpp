// One connection's part of the budget for replies. The network service implements it, and the store
// reserves memory in it before it passes a large result to the transport.
//
// Threads:   any. No function blocks.
// Lifetime:  shared, because a read can outlive its connection. It must not outlive the service.
// Errors:    wait() may throw std::bad_alloc, and then has no effect.
#pragma once

#include <cstdint>
#include <functional>

namespace kvhost::support {

class ReplyAccount {
 public:
  enum class Outcome : uint8_t { kReserved, kTimedOut, kClosed, kTooManyWaiting };
  // It may run inside a transport's call to the network service, and must not throw.
  using Resume = std::function<void(Outcome)>;

  virtual ~ReplyAccount() = default;
  virtual bool try_reserve(uint64_t bytes) = 0;
  // Calls `resume` once, on any thread, possibly before it returns.
  virtual void wait(uint64_t bytes, uint64_t deadline_ns, Resume resume) = 0;
  // Call it after the transport has the result. The bytes still count until the connection's loop
  // has had a turn, in which the transport queues its reply.
  virtual void release(uint64_t bytes) noexcept = 0;
};

}  // namespace kvhost::support
