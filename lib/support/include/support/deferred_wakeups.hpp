// Delays the wake-up of an event loop while a thread completes many calls in a row. A loop that is
// woken for the first of them would preempt that thread, and take the completions one at a time.
//
// Threads:   an object affects only the thread that created it.
// Lifetime:  on the stack. The destructor wakes the loop, which must live until then.
// Errors:    none.
#pragma once

#include <utility>

namespace kvhost::support {

class DeferredWakeups {
 public:
  using Wake = void (*)(void* loop) noexcept;

  DeferredWakeups() : outer_(std::exchange(current(), this)) {}
  ~DeferredWakeups() {
    current() = outer_;
    if (wake_ != nullptr) wake_(loop_);
  }
  DeferredWakeups(const DeferredWakeups&) = delete;
  DeferredWakeups& operator=(const DeferredWakeups&) = delete;

  // Returns false if the caller must wake the loop itself.
  static bool defer(Wake wake, void* loop) {
    DeferredWakeups* const scope = current();
    if (scope == nullptr || scope->wake_ != nullptr) return false;
    scope->wake_ = wake;
    scope->loop_ = loop;
    return true;
  }

 private:
  static DeferredWakeups*& current() {
    thread_local DeferredWakeups* innermost = nullptr;
    return innermost;
  }

  DeferredWakeups* const outer_;
  // A group comes from one loop, so one place is enough.
  Wake wake_ = nullptr;
  void* loop_ = nullptr;
};

}  // namespace kvhost::support
