#include "support/deferred_wakeups.hpp"

#include <catch2/catch.hpp>
#include <thread>

namespace kvhost::support {

TEST_CASE(
    "deferred wake-ups: they wait for the end of their own thread's scope, and none is lost") {
  int woken = 0;
  int deferred = 0;
  const auto wake = [](void* count) noexcept { ++*static_cast<int*>(count); };
  CHECK_FALSE(DeferredWakeups::defer(wake, &woken));
  {
    const DeferredWakeups scope;
    bool defers_elsewhere = true;
    std::thread([&] { defers_elsewhere = DeferredWakeups::defer(wake, &woken); }).join();
    CHECK_FALSE(defers_elsewhere);
    while (DeferredWakeups::defer(wake, &woken)) ++deferred;
    CHECK(woken == 0);
  }
  CHECK(deferred > 0);
  CHECK(woken == deferred);
  CHECK_FALSE(DeferredWakeups::defer(wake, &woken));
}

}  // namespace kvhost::support
