// Marks a call into a plugin, so that another thread can notice when it does not return. A mark
// costs four stores to the thread's own memory, and reads no clock.
//
// Threads:   any. open_calls() can race with the threads that it reads, so trust a call only if its
//            serial number is the same in a later look.
// Lifetime:  a WatchedCall is on the stack. A thread is listed from its first call until it ends.
// Errors:    none. Calls that are nested more than four deep are not watched.
#pragma once

#include <sys/types.h>

#include <array>
#include <atomic>
#include <cstdint>
#include <vector>

namespace kvhost::support {

// A constant for each kind of call.
struct CallSite {
  const char* name;
  // Whether the requests of clients wait for the thread that makes the call.
  bool blocks_clients;
  // The ABI does not forbid the plugin to wait, so a long call is not a fault and gets no signal.
  bool may_block = false;
};

constexpr CallSite blocking_call(const char* name) { return {name, false, true}; }

// The thread that completes a call of the store also completes those of other clients.
inline constexpr CallSite kStoreCompletion{"a callback of the store", true};
// The caller's own thread, or one of a pool.
inline constexpr CallSite kStoreOutput{"a callback of the store", false};

struct OpenCall {
  const CallSite* site = nullptr;
  const void* callee = nullptr;
  uint64_t serial = 0;
};

struct ThreadCalls {
  pid_t thread = 0;
  std::vector<OpenCall> calls;  // the outermost first
};

// The threads that are in a watched call.
std::vector<ThreadCalls> open_calls();

class WatchedCall {
 public:
  // `callee` identifies the plugin: its instance, its table of the log, or one of its functions.
  template <typename Callee>
  WatchedCall(const CallSite& site, Callee* callee) noexcept {
    Stack& mine = stack();
    if (mine.thread == 0) [[unlikely]]
      list_thread();
    if (mine.depth++ >= mine.frames.size()) return;
    Frame& frame = mine.frames[mine.depth - 1];
    frame.site.store(&site, std::memory_order_relaxed);
    frame.callee.store(reinterpret_cast<const void*>(callee), std::memory_order_relaxed);
    frame.serial.store(++mine.calls, std::memory_order_release);
  }
  ~WatchedCall() {
    Stack& mine = stack();
    if (--mine.depth >= mine.frames.size()) return;
    mine.frames[mine.depth].serial.store(0, std::memory_order_relaxed);
  }
  WatchedCall(const WatchedCall&) = delete;
  WatchedCall& operator=(const WatchedCall&) = delete;

  // The callee of the calling thread's innermost call, or null.
  static const void* current_callee() noexcept;

 private:
  friend std::vector<ThreadCalls> open_calls();

  struct Frame {
    std::atomic<const CallSite*> site{nullptr};
    std::atomic<const void*> callee{nullptr};
    std::atomic<uint64_t> serial{0};  // 0 outside a call
  };
  struct Stack {
    std::array<Frame, 4> frames{};
    std::size_t depth = 0;
    uint64_t calls = 0;
    pid_t thread = 0;
    Stack* next = nullptr;
  };
  struct Listing;

  static Stack& stack() noexcept {
    constinit thread_local Stack mine{};
    return mine;
  }
  static void list_thread() noexcept;
};

// Calls one of the ABI's pairs of a function and its context.
template <typename Callback, typename... Arguments>
auto call_watched(const CallSite& site, Callback callback, Arguments... arguments) noexcept {
  const WatchedCall watched(site, callback.fn);
  return callback.fn(callback.ctx, arguments...);
}

}  // namespace kvhost::support
