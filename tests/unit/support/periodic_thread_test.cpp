#include "support/periodic_thread.hpp"

#include <catch2/catch.hpp>
#include <future>
#include <stdexcept>

namespace kvhost::support {
namespace {

TEST_CASE("periodic thread: it survives an exception, and its end interrupts a pause") {
  int steps = 0;
  std::promise<void> paused;
  std::future<void> is_paused = paused.get_future();
  std::jthread thread = repeat_on_thread("test", {}, [&]() -> std::chrono::nanoseconds {
    if (++steps == 1) throw std::runtime_error("no memory");
    if (steps == 2) return {};
    paused.set_value();
    return std::chrono::hours(1);
  });
  REQUIRE(is_paused.wait_for(std::chrono::seconds(60)) == std::future_status::ready);
  thread = {};
  CHECK(steps == 3);
}

TEST_CASE("periodic thread: no step runs before the first pause has ended") {
  int steps = 0;
  repeat_on_thread("test", std::chrono::hours(1), [&] { return std::chrono::seconds(++steps); });
  CHECK(steps == 0);
}

}  // namespace
}  // namespace kvhost::support
