// The main program of every test, compiled once.
#define CATCH_CONFIG_RUNNER
#include <catch2/catch.hpp>

#include "support/skip.hpp"

int main(int argc, char** argv) {
  using kvhost::testing::kSkippedExitCode;
  // Catch2 returns the number of failed assertions, which must not look like a skip.
  const int failures = Catch::Session().run(argc, argv);
  if (failures != 0) return failures == kSkippedExitCode ? 1 : failures;
  return kvhost::testing::has_skipped() ? kSkippedExitCode : 0;
}
