// Coroutines for requests that take several asynchronous steps. Both types start when they are
// called, and allocate one frame. The plugin supplies what they wait for; see
// docs/extending/STORE.md.
//
// Threads:   one. Resume a coroutine only on the thread that started it, such as a NetLoop's.
// Lifetime:  a coroutine cannot be cancelled, so whatever it refers to must live until its end.
//            GCC 12 destroys some temporaries of a `co_await` expression twice, so give names to
//            arguments such as lambdas and aggregates.
// Errors:    calling a coroutine throws std::bad_alloc if its frame cannot be allocated.
#pragma once

#include <coroutine>
#include <utility>

#include "kvhost/assert.hpp"
#include "kvhost/detail/boundary.hpp"
#include "kvhost/status.hpp"

namespace kvhost {

// A coroutine that results in a Status. An exception becomes OUT_OF_MEMORY or PLUGIN_ERROR. A task
// must be done when it is destroyed, so always await it, and only once.
class [[nodiscard]] Task {
 public:
  struct promise_type;
  using Handle = std::coroutine_handle<promise_type>;

  struct ResumeCaller : std::suspend_always {
    std::coroutine_handle<> await_suspend(Handle done) const noexcept {
      return done.promise().caller;
    }
  };
  struct promise_type {
    Task get_return_object() { return Task(Handle::from_promise(*this)); }
    std::suspend_never initial_suspend() const noexcept { return {}; }
    ResumeCaller final_suspend() const noexcept { return {}; }
    void return_value(Status status) {
      if (!status.is_ok()) result = std::move(status);
    }
    void unhandled_exception() noexcept {
      detail::kept(result, [] { throw; });
    }

    Status result;
    std::coroutine_handle<> caller = std::noop_coroutine();
  };

  Task(Task&& other) noexcept : handle_(std::exchange(other.handle_, {})) {}
  ~Task() {
    if (!handle_) return;
    KVHOST_INVARIANT(handle_.done(), "a task is destroyed while it waits");
    handle_.destroy();
  }

  // Whether the task is done. An ordinary function may then take the result with await_resume().
  bool await_ready() const { return handle_.done(); }
  void await_suspend(std::coroutine_handle<> caller) const { handle_.promise().caller = caller; }
  Status await_resume() const { return std::move(handle_.promise().result); }

 private:
  explicit Task(Handle handle) : handle_(handle) {}

  Handle handle_;
};

// The outermost coroutine of a request, which an ordinary function calls and nobody awaits. It
// frees itself at its end. An exception is logged and ends it, so clean up in destructors.
struct Detached {
  struct promise_type {
    Detached get_return_object() const noexcept { return {}; }
    std::suspend_never initial_suspend() const noexcept { return {}; }
    std::suspend_never final_suspend() const noexcept { return {}; }
    void return_void() const noexcept {}
    void unhandled_exception() const noexcept { detail::report_exception("a coroutine"); }
  };
};

}  // namespace kvhost

// KVHOST_TRY for a coroutine.
#define KVHOST_CO_TRY(expression)                      \
  do {                                                 \
    ::kvhost::Status tried_status = (expression);      \
    if (!tried_status.is_ok()) co_return tried_status; \
  } while (false)
