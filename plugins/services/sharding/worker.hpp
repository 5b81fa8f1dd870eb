// A thread that repeats one step, and keeps the step's last failure for the operator.
//
// Threads:   start() and join() on the control thread, and the rest on any.
#pragma once

#include <atomic>
#include <chrono>
#include <condition_variable>
#include <functional>
#include <mutex>
#include <string>
#include <thread>
#include <utility>

#include "kvhost/context.hpp"

namespace kvhost::sharding {

class Worker {
 public:
  explicit Worker(Log log) : log_(log) {}

  void start(std::chrono::milliseconds interval, std::function<Status()> step) {
    thread_ = std::thread([this, interval, step = std::move(step)] {
      do {
        Status outcome;
        detail::kept(outcome, [&] { outcome = step(); });
        detail::swallowed([&] { note(outcome); });
      } while (pause(interval));
    });
  }

  // Ends the current or the next pause.
  void wake() {
    const std::lock_guard lock(mutex_);
    is_woken_ = true;
    changed_.notify_all();
  }
  void interrupt() {
    is_stopping_ = true;
    wake();
  }
  void join() {
    if (thread_.joinable()) thread_.join();
  }

  // For the step. Returns false when the worker is stopping.
  bool pause(std::chrono::nanoseconds time) {
    std::unique_lock lock(mutex_);
    changed_.wait_for(lock, time,
                      [this] { return std::exchange(is_woken_, false) || is_stopping_; });
    return !is_stopping_;
  }
  bool is_stopping() const { return is_stopping_; }

  // A failure counts as a problem only if it lasts, because every election causes some.
  void note(const Status& outcome) {
    constexpr std::chrono::seconds kTolerated{2};
    const auto now = std::chrono::steady_clock::now();
    const std::lock_guard lock(mutex_);
    if (outcome.is_ok()) {
      problem_.clear();
      last_success_ = now;
    } else if (!is_stopping_ && now - last_success_ > kTolerated && problem_ != outcome.message()) {
      problem_ = outcome.message();
      log_.warning(problem_);
    }
  }
  std::string problem() const {
    const std::lock_guard lock(mutex_);
    return problem_;
  }

 private:
  const Log log_;
  std::atomic<bool> is_stopping_{false};
  mutable std::mutex mutex_;
  std::condition_variable changed_;
  bool is_woken_ = false;
  std::string problem_;
  std::chrono::steady_clock::time_point last_success_ = std::chrono::steady_clock::now();
  std::thread thread_;
};

}  // namespace kvhost::sharding
