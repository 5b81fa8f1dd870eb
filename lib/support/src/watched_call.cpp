#include "support/watched_call.hpp"

#include <unistd.h>

#include <algorithm>

#include "kvhost/detail/mutex.hpp"

namespace kvhost::support {

// Keeps its thread in the list.
struct WatchedCall::Listing {
  Listing() {
    const detail::MutexLock lock(mutex);
    stack().thread = ::gettid();
    stack().next = first;
    first = &stack();
  }
  ~Listing() {
    const detail::MutexLock lock(mutex);
    Stack** link = &first;
    while (*link != &stack()) link = &(*link)->next;
    *link = stack().next;
  }
  Listing(const Listing&) = delete;
  Listing& operator=(const Listing&) = delete;

  static inline detail::Mutex mutex;
  static inline Stack* first KVHOST_GUARDED_BY(mutex) = nullptr;
};

void WatchedCall::list_thread() noexcept { thread_local const Listing kListing; }

const void* WatchedCall::current_callee() noexcept {
  const Stack& mine = stack();
  if (mine.depth == 0) return nullptr;
  return mine.frames[std::min(mine.depth, mine.frames.size()) - 1].callee.load();
}

std::vector<ThreadCalls> open_calls() {
  std::vector<ThreadCalls> threads;
  const detail::MutexLock lock(WatchedCall::Listing::mutex);
  for (const auto* stack = WatchedCall::Listing::first; stack != nullptr; stack = stack->next) {
    ThreadCalls found{stack->thread, {}};
    for (const WatchedCall::Frame& frame : stack->frames) {
      const uint64_t serial = frame.serial.load(std::memory_order_acquire);
      if (serial == 0) break;
      found.calls.push_back({frame.site.load(), frame.callee.load(), serial});
    }
    if (!found.calls.empty()) threads.push_back(std::move(found));
  }
  return threads;
}

}  // namespace kvhost::support
