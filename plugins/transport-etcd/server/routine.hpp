// Runs a coroutine on a loop. The coroutine can wait for two things: join() waits for the store
// calls that it has started, and change() waits for wake(), signal() or a time.
//
// Threads:   the loop's, except where noted.
// Lifetime:  it is shared, and keeps itself alive from its first wake() until the coroutine is
// done.
//            The derived class must keep the loop alive.
#pragma once

#include <atomic>
#include <coroutine>
#include <map>
#include <memory>
#include <optional>
#include <tuple>
#include <utility>

#include "kvhost/net_connection.hpp"
#include "kvhost/task.hpp"

namespace kvhost::etcd {

class Loop;

class Routine : public std::enable_shared_from_this<Routine> {
 public:
  using Alarms = std::multimap<uint64_t, Routine*>;

  // The callback of a store call. It stores the call's results, and join() waits until the store
  // has destroyed it. Any thread.
  template <typename... Values>
  class Completion {
   public:
    Completion(Routine& routine, Status& status, Values&... values)
        : routine_(&routine), results_(&status, &values...) {
      routine.pending_.fetch_add(1, std::memory_order_relaxed);
    }
    Completion(Completion&& other) noexcept
        : routine_(std::exchange(other.routine_, nullptr)), results_(std::move(other.results_)) {}
    ~Completion() {
      if (routine_ != nullptr) routine_->complete_one();
    }
    void operator()(Status status, Values... values) const {
      std::apply(
          [&](Status* to, Values*... places) {
            *to = std::move(status);
            ((*places = std::move(values)), ...);
          },
          results_);
    }

   private:
    Routine* routine_;
    std::tuple<Status*, Values*...> results_;
  };

  struct Join {
    bool await_ready() const { return false; }
    bool await_suspend(std::coroutine_handle<> waiter) const;
    void await_resume() const { routine.pending_.store(1, std::memory_order_relaxed); }
    Routine& routine;
  };
  struct Change {
    bool await_ready() const { return false; }
    void await_suspend(std::coroutine_handle<> waiter) const;
    void await_resume() const {}
    Routine& routine;
    uint64_t until_ns;
  };

  explicit Routine(Loop& loop) : loop_(loop) {}
  virtual ~Routine() = default;

  Loop& loop() const { return loop_; }

  // The variables must live until join() has returned.
  template <typename... Values>
  Completion<Values...> completion(Status& status, Values&... values) {
    status = {StatusCode::OUT_OF_MEMORY, "out of memory"};
    return {*this, status, values...};
  }
  Join join() { return {*this}; }
  // It may return early, so call it in a loop, directly after checking the loop's condition.
  Change change(uint64_t until_ns = UINT64_MAX) { return {*this, until_ns}; }

  // Makes the loop start the coroutine, or end its change().
  void wake() noexcept;
  // Like wake(), from any thread, while the coroutine is not done.
  void signal() noexcept;

 private:
  friend class Loop;
  enum class State : uint8_t { kNew, kReady, kBusy, kWaiting, kDone };

  struct Resumption final : NetTask {
    explicit Resumption(Routine& owner) : routine(owner) {}
    void on_loop() noexcept override { routine.run(); }
    Routine& routine;
  };
  struct Signal final : NetTask {
    void on_loop() noexcept override;
    std::atomic<bool> is_posted{false};
    std::shared_ptr<Routine> routine;
  };

  virtual Task start() = 0;
  // These two must not throw.
  virtual void on_suspend() = 0;
  virtual void on_finish(const Status& result) = 0;

  void run() noexcept;
  void complete_one() noexcept;

  Loop& loop_;
  State state_ = State::kNew;
  std::shared_ptr<Routine> self_;
  std::optional<Task> task_;
  std::coroutine_handle<> waiter_;
  std::optional<Alarms::iterator> alarm_;
  Routine* next_ready_ = nullptr;
  // The store calls in flight, plus one until the coroutine joins them.
  std::atomic<uint32_t> pending_{1};
  Resumption resumption_{*this};
  Signal signal_;
};

}  // namespace kvhost::etcd
