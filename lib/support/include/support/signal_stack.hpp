// Lets a signal handler run on a thread whose stack has overflowed.
//
// Threads:   any. Threads that run the code of plugins call it.
// Lifetime:  the second stack is freed when the thread ends.
// Errors:    none. Without memory for it, an overflow ends the process without a report.
#pragma once

namespace kvhost::support {

// Gives the calling thread a second stack for signal handlers, unless it has one.
void ensure_signal_stack();

}  // namespace kvhost::support
