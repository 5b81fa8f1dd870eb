// Reports that a test, or a part of it, cannot run here. The test goes on, so the caller returns if
// nothing is left to check. If no assertion fails, the program exits with kSkippedExitCode.
//
// Threads:   the thread that runs the test.
#pragma once

#include <unistd.h>

#include <cstdio>
#include <string>

namespace kvhost::testing {

inline constexpr int kSkippedExitCode = 77;

inline bool& has_skipped() {
  static bool value = false;
  return value;
}

// Such a skip fails a CI run.
inline void skip(const std::string& reason) {
  std::printf("\nSKIPPED: %s\n", reason.c_str());
  std::fflush(stdout);
  has_skipped() = true;
}

// CI accepts a skip with this reason, so first check that the programs involved are installed.
inline std::string kernel_lacks(const std::string& feature) {
  return "[kernel] the kernel does not allow " + feature;
}

// The reason for a skip after the kernel has refused a feature that needs root.
inline std::string denied(const std::string& feature) {
  return ::geteuid() == 0 ? kernel_lacks(feature) : "root is needed for " + feature;
}

}  // namespace kvhost::testing
