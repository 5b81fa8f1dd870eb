// A condition variable for one waiting thread. After every wait on glibc's, unlocking the mutex
// makes a system call that wakes nobody, and this class avoids that call.
//
// Threads:   one waits, and any notifies. All of them hold the same mutex.
// Lifetime:  it may be destroyed once the waiter has returned, even if its notifier has not.
#pragma once

#include <semaphore.h>

#include <cerrno>
#include <chrono>
#include <ctime>
#include <utility>

#include "base/assert.hpp"
#include "base/mutex.hpp"

namespace kvhost::engine {

class Sleeper {
 public:
  Sleeper() { ::sem_init(&semaphore_, 0, 0); }
  ~Sleeper() { ::sem_destroy(&semaphore_); }
  Sleeper(const Sleeper&) = delete;
  Sleeper& operator=(const Sleeper&) = delete;

  void wait(Mutex& mutex) KVHOST_REQUIRES(mutex) {
    fall_asleep();
    take_post(mutex);
  }
  void wait_for(Mutex& mutex, std::chrono::nanoseconds timeout) KVHOST_REQUIRES(mutex) {
    constexpr std::chrono::seconds kSecond{1};
    const auto until = std::chrono::steady_clock::now().time_since_epoch() + timeout;
    const timespec deadline{until / kSecond, (until % kSecond).count()};
    fall_asleep();
    mutex.unlock();
    const bool was_woken = ::sem_clockwait(&semaphore_, CLOCK_MONOTONIC, &deadline) == 0;
    mutex.lock();
    // A notifier that came just too late still posts, which must not end the next wait.
    if (!was_woken && !std::exchange(is_asleep_, false)) take_post(mutex);
  }
  void notify_one() {
    if (std::exchange(is_asleep_, false)) ::sem_post(&semaphore_);
  }
  // A waiter that preempts the caller then finds the mutex free.
  void unlock_and_notify(MutexLock& lock) KVHOST_NO_THREAD_SAFETY_ANALYSIS {
    const bool was_asleep = std::exchange(is_asleep_, false);
    lock.unlock();
    if (was_asleep) ::sem_post(&semaphore_);
  }

 private:
  void fall_asleep() {
    KVHOST_ASSERT(!is_asleep_, "two threads wait on one Sleeper");
    is_asleep_ = true;
  }
  void take_post(Mutex& mutex) KVHOST_REQUIRES(mutex) {
    mutex.unlock();
    while (::sem_wait(&semaphore_) != 0) KVHOST_ASSERT(errno == EINTR, "sem_wait has failed");
    mutex.lock();
  }

  sem_t semaphore_{};
  bool is_asleep_ = false;
};

}  // namespace kvhost::engine
