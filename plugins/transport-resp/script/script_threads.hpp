// A pool for scripts that cannot run on an event loop. The threads start when they are needed.
//
// Threads:   post() on any.
// Lifetime:  the destructor requires that all work is done.
#pragma once

#include <pthread.h>
#include <sys/resource.h>
#include <unistd.h>

#include <condition_variable>
#include <deque>
#include <functional>
#include <mutex>
#include <thread>
#include <utility>
#include <vector>

#include "script/sandbox.hpp"

namespace kvhost::resp {

class ScriptThreads {
 public:
  // It must not throw.
  using Work = std::function<void(Sandbox&)>;

  ScriptThreads(std::size_t most_threads, int nice) : most_threads_(most_threads), nice_(nice) {}

  void post(Work work) {
    const std::lock_guard lock(mutex_);
    if (queue_.size() >= idle_ && threads_.size() < most_threads_) {
      threads_.emplace_back([this, sandbox = std::make_unique<Sandbox>()](
                                const std::stop_token& stop) { serve(stop, *sandbox); });
    }
    queue_.push_back(std::move(work));
    posted_.notify_one();
  }

 private:
  void serve(const std::stop_token& stop, Sandbox& sandbox) {
    ::pthread_setname_np(::pthread_self(), "kvh-script");
    if (nice_ != 0) ::setpriority(PRIO_PROCESS, static_cast<id_t>(::gettid()), nice_);
    std::unique_lock lock(mutex_);
    for (++idle_; posted_.wait(lock, stop, [this] { return !queue_.empty(); }); ++idle_) {
      --idle_;
      const Work work = std::move(queue_.front());
      queue_.pop_front();
      lock.unlock();
      work(sandbox);
      lock.lock();
    }
  }

  const std::size_t most_threads_;
  const int nice_;
  std::mutex mutex_;
  std::condition_variable_any posted_;
  std::deque<Work> queue_;
  std::size_t idle_ = 0;
  std::vector<std::jthread> threads_;
};

}  // namespace kvhost::resp
