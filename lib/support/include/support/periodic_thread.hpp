// Repeats a step on a thread of its own.
//
// Threads:   any.
// Lifetime:  destroying or replacing the thread ends its pause, and waits for a running step.
// Errors:    an exception ends only the step, which is repeated after the previous pause.
#pragma once

#include <chrono>
#include <functional>
#include <thread>

namespace kvhost::support {

// `step` returns the pause before its next call. `name` has at most 15 characters.
std::jthread repeat_on_thread(const char* name, std::chrono::nanoseconds first_pause,
                              std::function<std::chrono::nanoseconds()> step);

}  // namespace kvhost::support
