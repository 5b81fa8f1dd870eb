// What other threads hand to an I/O thread, and what that thread does later.
//
// Threads:   post() any; the rest the I/O thread.
// Lifetime:  a Task is run once per post or timer; its owner keeps it alive, and does not post
//            it again, until then.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <thread>
#include <utility>

#include "kvhost/net_connection.hpp"

namespace kvhost::resp {

class Task : public NetTask {
 public:
  virtual void run() = 0;

 protected:
  ~Task() override = default;

 private:
  void on_loop() noexcept final {
    detail::swallowed([this] { run(); });
  }
};

// Runs a function once, and goes.
class OnceTask final : public Task {
 public:
  explicit OnceTask(std::function<void()> work) : work_(std::move(work)) {}
  void run() override {
    const std::function<void()> work = std::move(work_);
    delete this;
    work();
  }

 private:
  std::function<void()> work_;
};

class Mailbox {
 public:
  // `post` queues a task on the I/O thread, and does not block.
  explicit Mailbox(std::function<void(Task&)> post) : post_(std::move(post)) {}

  void post(Task& task) { post_(task); }
  void post(std::function<void()> work) { post(*new OnceTask(std::move(work))); }

  // Whether the calling thread is the one that runs the tasks. The first caller becomes that
  // thread.
  bool is_owner() {
    if (owner_ == std::thread::id()) owner_ = std::this_thread::get_id();
    return owner_ == std::this_thread::get_id();
  }

 private:
  std::function<void(Task&)> post_;
  std::thread::id owner_;
};

// Tasks for a time on CLOCK_MONOTONIC. One thread.
class TimerQueue {
 public:
  using Id = std::pair<uint64_t, uint64_t>;

  Id add(uint64_t at_ns, Task& task) {
    const Id id(at_ns, next_++);
    tasks_.emplace(id, &task);
    return id;
  }
  void cancel(Id id) { tasks_.erase(id); }
  std::optional<uint64_t> next_ns() const {
    return tasks_.empty() ? std::nullopt : std::optional(tasks_.begin()->first.first);
  }
  void run_due(uint64_t now_ns) {
    while (!tasks_.empty() && tasks_.begin()->first.first <= now_ns) {
      Task* const task = tasks_.begin()->second;
      tasks_.erase(tasks_.begin());
      task->run();
    }
  }

 private:
  std::map<Id, Task*> tasks_;
  uint64_t next_ = 0;
};

}  // namespace kvhost::resp
