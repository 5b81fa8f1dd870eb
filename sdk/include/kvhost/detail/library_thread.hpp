// Starts a thread that takes none of the program's signals. Otherwise it would inherit the caller's
// mask, and a SIGTERM that the program blocks later, in order to wait for it, would kill it.
//
// Threads:   any.
// Errors:    throws what std::thread throws.
#pragma once

#include <pthread.h>

#include <csignal>
#include <thread>
#include <utility>

namespace kvhost::detail {

class BlockedSignals {
 public:
  BlockedSignals() {
    sigset_t blocked;
    sigfillset(&blocked);
    // Faults and a profiler's samples concern the thread itself.
    for (const int own : {SIGABRT, SIGBUS, SIGFPE, SIGILL, SIGPROF, SIGSEGV, SIGSYS, SIGTRAP}) {
      sigdelset(&blocked, own);
    }
    ::pthread_sigmask(SIG_BLOCK, &blocked, &earlier_);
  }
  ~BlockedSignals() { ::pthread_sigmask(SIG_SETMASK, &earlier_, nullptr); }
  BlockedSignals(const BlockedSignals&) = delete;
  BlockedSignals& operator=(const BlockedSignals&) = delete;

 private:
  sigset_t earlier_{};
};

template <typename Body>
std::thread library_thread(Body body) {
  const BlockedSignals inherited;
  return std::thread(std::move(body));
}

}  // namespace kvhost::detail
