// Checks of invariants. A failed check prints its place and aborts the process.
//
//   KVHOST_INVARIANT(condition, message)   is active without NDEBUG and under a sanitizer. In other
//                                          builds the condition is compiled but not evaluated.
//   KVHOST_ASSERT(condition, message)      is active in every build. Use it where going on could
//                                          corrupt data.
//
// Both are for bugs in the program. Bad input, corrupt files and the errors of peers get a Status.
// The message states what went wrong.
//
// Threads:   any.
#pragma once

#include <cstdio>
#include <cstdlib>

#if !defined(NDEBUG) || defined(__SANITIZE_ADDRESS__) || defined(__SANITIZE_THREAD__)
#define KVHOST_CHECKS_INVARIANTS 1
#else
#define KVHOST_CHECKS_INVARIANTS 0
#endif

namespace kvhost::detail {

[[noreturn, gnu::cold]] inline void assertion_failed(const char* file, int line,
                                                     const char* condition, const char* message) {
  std::fprintf(stderr, "kvhost: %s:%d: %s (assertion failed: %s)\n", file, line, message,
               condition);
  std::abort();
}

}  // namespace kvhost::detail

#define KVHOST_DETAIL_ASSERT_IF(is_active, condition, message)                     \
  do {                                                                             \
    if ((is_active) && !(condition)) [[unlikely]] {                                \
      ::kvhost::detail::assertion_failed(__FILE__, __LINE__, #condition, message); \
    }                                                                              \
  } while (false)

#define KVHOST_ASSERT(condition, message) KVHOST_DETAIL_ASSERT_IF(true, condition, message)
#define KVHOST_INVARIANT(condition, message) \
  KVHOST_DETAIL_ASSERT_IF(KVHOST_CHECKS_INVARIANTS != 0, condition, message)
