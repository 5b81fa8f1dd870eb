// Random bytes from the kernel, for numbers that must never repeat on any machine.
//
// Threads:   any.
// Errors:    none. It ends the process if the kernel has no source of randomness.
#pragma once

#include <cstddef>

namespace kvhost::engine {

// Requires at most 256 bytes.
void fill_secure_random(void* out, std::size_t bytes);

}  // namespace kvhost::engine
