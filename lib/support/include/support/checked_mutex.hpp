// A mutex whose use Clang checks, for the libraries outside the core. Wait on a CheckedLock with
// std::condition_variable_any.
#pragma once

#include <mutex>

#if defined(__clang__)
#define KVHOST_LOCKING(rule) __attribute__((rule))
#else
#define KVHOST_LOCKING(rule)
#endif
#define KVHOST_UNDER(mutex) KVHOST_LOCKING(guarded_by(mutex))
#define KVHOST_HOLDING(mutex) KVHOST_LOCKING(requires_capability(mutex))

namespace kvhost::support {

class KVHOST_LOCKING(capability("mutex")) CheckedMutex {
  friend class CheckedLock;
  std::mutex mutex_;
};

class KVHOST_LOCKING(scoped_lockable) CheckedLock {
 public:
  explicit CheckedLock(CheckedMutex& mutex) KVHOST_LOCKING(acquire_capability(mutex))
      : lock_(mutex.mutex_) {}
  ~CheckedLock() KVHOST_LOCKING(release_capability()) = default;
  CheckedLock(const CheckedLock&) = delete;
  CheckedLock& operator=(const CheckedLock&) = delete;

  void lock() KVHOST_LOCKING(acquire_capability()) { lock_.lock(); }
  void unlock() KVHOST_LOCKING(release_capability()) { lock_.unlock(); }

 private:
  std::unique_lock<std::mutex> lock_;
};

}  // namespace kvhost::support
