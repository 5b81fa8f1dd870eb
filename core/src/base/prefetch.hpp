// Asks for a line of the processor's cache ahead of its use. Any address will do: nothing is read.
//
// gcc 12 takes a function that does nothing but call its builtin for one without effects, and drops
// the calls to it. The empty statement here is an effect that costs nothing.
#pragma once

namespace kvhost::engine {

inline void prefetch_line(const void* address) {
  __builtin_prefetch(address);
  asm volatile("");
}

inline void prefetch_line_to_write(const void* address) {
  __builtin_prefetch(address, /*rw=*/1);
  asm volatile("");
}

}  // namespace kvhost::engine
