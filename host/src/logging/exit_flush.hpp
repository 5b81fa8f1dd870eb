// Writes the log's queued lines when a thread that cannot continue ends the process with
// quick_exit(), so that the cause is not lost.
//
// Threads:   any, also several that exit at the same time.
// Lifetime:  one at a time in a process. It borrows the log.
#pragma once

#include <atomic>
#include <cstdlib>

#include "logging/log.hpp"

namespace kvhost::host {

class FlushAtQuickExit {
 public:
  explicit FlushAtQuickExit(Log& log) {
    current_ = &log;
    // Each registration runs once, and a caller that finds none left ends the process immediately.
    for (int i = 0; i < kMostExitingThreads; ++i) static_cast<void>(std::at_quick_exit(&flush));
  }
  ~FlushAtQuickExit() { current_ = nullptr; }
  FlushAtQuickExit(const FlushAtQuickExit&) = delete;
  FlushAtQuickExit& operator=(const FlushAtQuickExit&) = delete;

 private:
  static constexpr int kMostExitingThreads = 16;

  static void flush() {
    if (Log* const open = current_) open->flush();
    current_ = nullptr;
  }

  static inline std::atomic<Log*> current_{nullptr};
};

}  // namespace kvhost::host
