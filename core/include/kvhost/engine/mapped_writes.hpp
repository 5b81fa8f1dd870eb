// Lets a WAL that is not synced with every write append through a memory mapping, which saves a
// system call per write. A failed store to a mapping raises SIGBUS, so this needs a signal handler,
// and the engine installs one only if the program asks for it.
//
// Threads:   any. Call it before opening an engine.
// Lifetime:  the handler stays until the process ends, and must not be replaced. It passes every
//            other SIGBUS to the handler that was there before.
#pragma once

namespace kvhost::engine {

void enable_mapped_writes();

}  // namespace kvhost::engine
