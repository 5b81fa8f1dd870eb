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

// The two lines from `value` on. Done for each of the values that follow each other in a block,
// that leaves no line of short ones out.
inline void prefetch_value_front(const char* value) {
  prefetch_line(value);
  prefetch_line(value + 64);
}

inline void prefetch_line_to_write(const void* address) {
  __builtin_prefetch(address, /*rw=*/1);
  asm volatile("");
}

}  // namespace kvhost::engine
