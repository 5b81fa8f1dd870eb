#include "server/routine.hpp"

#include "server/loop.hpp"

namespace kvhost::etcd {

bool Routine::Join::await_suspend(std::coroutine_handle<> waiter) const {
  routine.waiter_ = waiter;
  return routine.pending_.fetch_sub(1, std::memory_order_acq_rel) != 1;
}

void Routine::complete_one() noexcept {
  if (pending_.fetch_sub(1, std::memory_order_acq_rel) == 1) loop_.post(resumption_);
}

void Routine::Change::await_suspend(std::coroutine_handle<> waiter) const {
  if (until_ns != UINT64_MAX) routine.alarm_ = routine.loop_.alarms_.emplace(until_ns, &routine);
  routine.waiter_ = waiter;
  routine.state_ = State::kWaiting;
}

void Routine::wake() noexcept {
  if (state_ != State::kNew && state_ != State::kWaiting) return;
  if (state_ == State::kNew) self_ = shared_from_this();
  if (alarm_) loop_.alarms_.erase(*alarm_);
  alarm_.reset();
  state_ = State::kReady;
  loop_.add_ready(*this);
}

void Routine::signal() noexcept {
  if (signal_.is_posted.exchange(true)) return;
  signal_.routine = shared_from_this();
  loop_.post(signal_);
}

void Routine::Signal::on_loop() noexcept {
  const std::shared_ptr<Routine> woken = std::move(routine);
  is_posted.exchange(false);
  woken->wake();
}

void Routine::run() noexcept {
  state_ = State::kBusy;
  if (task_) {
    waiter_.resume();
  } else {
    detail::swallowed([&] { task_.emplace(start()); });
  }
  if (task_ && !task_->await_ready()) return on_suspend();
  const std::shared_ptr<Routine> self = std::move(self_);
  const Status result =
      task_ ? task_->await_resume() : Status(StatusCode::OUT_OF_MEMORY, "out of memory");
  state_ = State::kDone;
  task_.reset();
  on_finish(result);
}

}  // namespace kvhost::etcd
