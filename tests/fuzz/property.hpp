// The check with which a fuzz target states a property. It is on in every build, and aborts.
#pragma once

#include <cstdio>
#include <cstdlib>

namespace kvhost::fuzz {

inline void require(bool holds, const char* property) {
  if (holds) return;
  static_cast<void>(std::fprintf(stderr, "violated: %s\n", property));
  std::abort();
}

}  // namespace kvhost::fuzz
