// A coroutine that results in a Status. It starts when it is called, and `co_await` waits for it.
//
// Threads:   one. It is resumed only on its connection's loop.
// Lifetime:  a task must be done when it is destroyed, so always await it.
// Errors:    an exception becomes the result.
#pragma once

#include <coroutine>
#include <exception>
#include <new>
#include <utility>

#include "kvhost/assert.hpp"
#include "kvhost/status.hpp"

namespace kvhost::etcd {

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
    void return_value(Status status) { result = std::move(status); }
    void unhandled_exception() {
      try {
        throw;
      } catch (const std::bad_alloc&) {
        result = Status(StatusCode::OUT_OF_MEMORY, "out of memory");
      } catch (const std::exception& thrown) {
        result = Status(StatusCode::INTERNAL, thrown.what());
      }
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

  bool await_ready() const { return handle_.done(); }
  void await_suspend(std::coroutine_handle<> caller) const { handle_.promise().caller = caller; }
  Status await_resume() const { return std::move(handle_.promise().result); }

 private:
  explicit Task(Handle handle) : handle_(handle) {}

  Handle handle_;
};

}  // namespace kvhost::etcd

// KVHOST_TRY for a coroutine.
#define KVHOST_CO_TRY(expression)                      \
  do {                                                 \
    ::kvhost::Status tried_status = (expression);      \
    if (!tried_status.is_ok()) co_return tried_status; \
  } while (false)
