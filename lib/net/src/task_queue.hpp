// The tasks that are posted to a loop. Waking the loop costs one system call if it sleeps, and none
// during a turn. No lock is held for it, because the woken loop often preempts the posting thread.
//
// Threads:   post() on any; the rest on the loop's.
// Lifetime:  the loop may end as soon as it has a task, so the destructor waits for wake-ups.
// Errors:    the constructor throws if the process is out of descriptors. Posting cannot fail.
#pragma once

#include <atomic>
#include <boost/asio/posix/stream_descriptor.hpp>
#include <mutex>

#include "kvhost/abi/net.h"
#include "reactor.hpp"

namespace kvhost::net {

class TaskQueue {
 public:
  // `loop` becomes readable when tasks are due while it sleeps.
  TaskQueue(Reactor& reactor, Reactor::Reader& loop);
  ~TaskQueue();

  void post(kvh_net_task& task) noexcept;

  // Tasks become due with their wake-up, which the posting thread may delay.
  bool has_due() const { return has_due_; }
  // Removes all tasks, due or not, and returns the head of their list.
  kvh_net_task* take();

  // From now on, the loop gets no wake-up until it has called try_sleep().
  void note_awake() { is_awake_.store(true, std::memory_order_relaxed); }
  // Returns false if the loop needs another turn for tasks.
  bool try_sleep() {
    is_awake_ = false;
    return !has_due_;
  }

 private:
  static void wake(void* self) noexcept;

  // An eventfd. Every write raises an edge, so it is never read.
  boost::asio::posix::stream_descriptor signal_;
  // Each side sets its own flag and then reads the other's, so one of them notices a new task.
  std::atomic<bool> has_due_{false};
  std::atomic<bool> is_awake_{false};
  std::atomic<int> unfinished_wakeups_{0};

  std::mutex mutex_;
  kvh_net_task* first_ = nullptr;
  kvh_net_task* last_ = nullptr;
};

}  // namespace kvhost::net
