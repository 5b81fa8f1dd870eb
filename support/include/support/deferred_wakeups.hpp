// Delays the wake-ups of event loops while a thread completes many calls in a row. A loop that is
// woken for the first of them would preempt that thread, and take the completions one at a time.
//
// Threads:   an object affects only the thread that created it.
// Lifetime:  on the stack. The destructor wakes the loops, so a loop must live until then.
// Errors:    none.
#pragma once

#include <array>
#include <cstddef>
#include <span>
#include <utility>

namespace kvhost::support {

class DeferredWakeups {
 public:
  using Wake = void (*)(void* loop) noexcept;

  DeferredWakeups() : outer_(std::exchange(current(), this)) {}
  ~DeferredWakeups() {
    current() = outer_;
    for (const auto& [wake, loop] : std::span(due_).first(count_)) wake(loop);
  }
  DeferredWakeups(const DeferredWakeups&) = delete;
  DeferredWakeups& operator=(const DeferredWakeups&) = delete;

  // Returns false if the caller must wake the loop itself.
  static bool defer(Wake wake, void* loop) {
    DeferredWakeups* const scope = current();
    if (scope == nullptr || scope->count_ == scope->due_.size()) return false;
    scope->due_[scope->count_++] = {wake, loop};
    return true;
  }

 private:
  static DeferredWakeups*& current() {
    thread_local DeferredWakeups* innermost = nullptr;
    return innermost;
  }

  DeferredWakeups* const outer_;
  // A group comes from one loop, so one place is nearly always enough.
  std::array<std::pair<Wake, void*>, 4> due_{};
  std::size_t count_ = 0;
};

}  // namespace kvhost::support
