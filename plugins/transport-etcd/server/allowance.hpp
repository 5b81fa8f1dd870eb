// Limits the bytes that calls hold together. The oldest call always gets what it asks for, so calls
// that each hold a part cannot wait for each other.
//
// Threads:   any; a Claim belongs to its routine's loop.
// Lifetime:  it outlives its claims. Release a claim when its routine finishes, at the latest.
// Errors:    try_hold() may throw std::bad_alloc.
#pragma once

#include <cstdint>
#include <list>
#include <mutex>
#include <optional>

namespace kvhost::etcd {

class Routine;

class Allowance {
  struct Holder {
    Routine* routine = nullptr;
    uint64_t held = 0;
    uint64_t wanted = 0;
  };

 public:
  class Claim {
   public:
    Claim(Allowance& allowance, Routine& routine) : allowance_(allowance), routine_(routine) {}

    // Raises the claim to `bytes`. If it returns false, the routine is signalled when it would not.
    bool try_hold(uint64_t bytes);
    void release() noexcept;

   private:
    Allowance& allowance_;
    Routine& routine_;
    std::optional<std::list<Holder>::iterator> holder_;
  };

  // The oldest call does not count against the limit.
  explicit Allowance(uint64_t limit_bytes) : limit_(limit_bytes) {}

 private:
  // Requires mutex_.
  bool try_grant(Holder& holder);

  const uint64_t limit_;
  std::mutex mutex_;
  std::list<Holder> holders_;
  uint64_t total_ = 0;
};

}  // namespace kvhost::etcd
