#include "task_queue.hpp"

#include <sys/eventfd.h>

#include <cerrno>
#include <system_error>
#include <thread>
#include <utility>

#include "kvhost/listen.hpp"
#include "support/deferred_wakeups.hpp"

namespace kvhost::net {

TaskQueue::TaskQueue(Reactor& reactor, Reactor::Reader& loop) : signal_(reactor) {
  ScopedFd descriptor(::eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK));
  if (!descriptor.is_open()) throw std::system_error(errno, std::generic_category(), "eventfd");
  reactor.watch(loop, [&] {
    signal_.assign(descriptor.get());
    descriptor.release();
  });
}

TaskQueue::~TaskQueue() {
  while (unfinished_wakeups_ != 0) std::this_thread::yield();
}

void TaskQueue::post(kvh_net_task& task) noexcept {
  task.next = nullptr;
  {
    const std::lock_guard lock(mutex_);
    (first_ == nullptr ? first_ : last_->next) = &task;
    last_ = &task;
    if (first_ != &task) return;
    ++unfinished_wakeups_;
  }
  if (!support::DeferredWakeups::defer(wake, this)) wake(this);
}

void TaskQueue::wake(void* self) noexcept {
  auto& queue = *static_cast<TaskQueue*>(self);
  queue.has_due_ = true;
  if (!queue.is_awake_) ::eventfd_write(queue.signal_.native_handle(), 1);
  --queue.unfinished_wakeups_;
}

kvh_net_task* TaskQueue::take() {
  const std::lock_guard lock(mutex_);
  has_due_ = false;
  return std::exchange(first_, nullptr);
}

}  // namespace kvhost::net
