// The resident memory of the process, and the freed pages that the allocator keeps in it.
//
// Threads:   any.
#pragma once

#include <cstdint>

namespace kvhost::host {

// Returns 0 if the kernel does not report it.
uint64_t resident_bytes();

// Returns freed pages to the kernel if more than `bytes` are resident. jemalloc otherwise keeps
// them for ten seconds or more in each thread's arena, where no budget counts them.
void purge_allocator_above(uint64_t bytes);

}  // namespace kvhost::host
