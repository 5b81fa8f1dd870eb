// Looks at another thread of this process: its backtrace, and what the kernel says about it.
//
// Threads:   any. A backtrace takes a signal, which ends a sleep or a poll() of that thread early.
// Errors:    nothing is returned for a thread that has ended, blocks the signal or waits for a
// disk.
#pragma once

#include <sys/types.h>

#include <chrono>
#include <optional>
#include <vector>

#include "crash/stack_walk.hpp"

namespace kvhost::host {

struct ThreadState {
  char state = 'S';  // as in proc(5): R runs or could run, D waits for a disk, and S sleeps
  std::chrono::milliseconds cpu_time{0};
};

std::vector<pid_t> own_threads();
// Without /proc, every thread seems to sleep.
ThreadState thread_state(pid_t thread);
// Waits for at most half a second.
std::optional<StackFacts> sample_stack(pid_t thread);

}  // namespace kvhost::host
