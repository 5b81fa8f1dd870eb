// The checks of invariants stop the process in the builds that they promise.
#include "kvhost/assert.hpp"

#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

#include <catch2/catch.hpp>
#include <csignal>

namespace {

bool aborts(void (*body)()) {
  const pid_t child = ::fork();
  if (child == 0) {
    const rlimit no_core{};
    ::setrlimit(RLIMIT_CORE, &no_core);
    std::signal(SIGABRT, SIG_DFL);
    body();
    ::_exit(0);
  }
  int status = 0;
  REQUIRE(::waitpid(child, &status, 0) == child);
  return WIFSIGNALED(status) && WTERMSIG(status) == SIGABRT;
}

}  // namespace

TEST_CASE("assert: a violated invariant stops the process") {
  CHECK_FALSE(aborts([] { KVHOST_ASSERT(::getpid() > 0, "planted"); }));
  CHECK_FALSE(aborts([] { KVHOST_INVARIANT(::getpid() > 0, "planted"); }));
  CHECK(aborts([] { KVHOST_ASSERT(::getpid() < 0, "planted"); }));
#ifndef NDEBUG
  CHECK(aborts([] { KVHOST_INVARIANT(::getpid() < 0, "planted"); }));
#endif
}
