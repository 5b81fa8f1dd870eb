// Blocks the signals that end a process, so that a command can clean up before kvctl exits.
//
// Threads:   the one that constructs it. Threads and processes that it starts inherit the mask.
#pragma once

#include <chrono>
#include <csignal>
#include <initializer_list>

namespace kvhost::kvctl {

class HeldSignals {
 public:
  explicit HeldSignals(std::initializer_list<int> ending = {SIGINT, SIGTERM, SIGHUP, SIGQUIT}) {
    sigemptyset(&held_);
    for (const int signal : ending) {
      struct sigaction action {};
      ::sigaction(signal, nullptr, &action);
      // A blocked signal is queued even if it is ignored, as SIGHUP is under nohup.
      if (action.sa_handler != SIG_IGN) sigaddset(&held_, signal);
    }
    sigaddset(&held_, SIGCHLD);
    ::pthread_sigmask(SIG_BLOCK, &held_, &before_);
    // An inherited SIG_IGN would discard the exit code of a child.
    static_cast<void>(std::signal(SIGCHLD, SIG_DFL));
  }
  ~HeldSignals() { restore(); }
  HeldSignals(const HeldSignals&) = delete;
  HeldSignals& operator=(const HeldSignals&) = delete;

  void restore() const { ::pthread_sigmask(SIG_SETMASK, &before_, nullptr); }
  // Returns the signal that asks kvctl to end, with si_signo 0 if there is none.
  siginfo_t take(std::chrono::nanoseconds wait) const {
    const timespec timeout{0, static_cast<long>(wait.count())};
    siginfo_t info{};
    const int signal = ::sigtimedwait(&held_, &info, &timeout);
    return signal < 0 || signal == SIGCHLD ? siginfo_t{} : info;
  }

 private:
  sigset_t held_{};
  sigset_t before_{};
};

}  // namespace kvhost::kvctl
