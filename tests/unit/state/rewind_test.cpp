// A rewind of the store's clock deletes the history, so it must not happen without need.
#include "kvhost/engine/rewind_time.hpp"
#include "state_world.hpp"

namespace kvhost::engine::testing {

TEST_CASE("rewind: a clock that is ahead by its rounding keeps the history") {
  const uint64_t ahead_ms = GENERATE(0, 1, 999, 1000);
  CrashFileSystem disk;
  ManualClock clock;
  Environment environment;
  environment.file_system = &disk;
  environment.clock = &clock;
  Options options;
  options.history_retention = std::chrono::hours(1);
  {
    const auto engine = Engine::open("/data", options, environment);
    REQUIRE(engine);
    WriteBatch batch;
    batch.put(0, "key", "value");
    REQUIRE((*engine)->write({}, batch));
    REQUIRE((*engine)->flush());
    REQUIRE((*engine)->close());
  }
  clock.set_wall_ms(clock.wall_ms() - ahead_ms);

  const std::vector<uint32_t> spaces{0};
  const auto report = rewind_log_time("/data", spaces, environment);
  REQUIRE(report);
  CHECK(report->rewound_ms == (ahead_ms < 1000 ? 0 : ahead_ms));
  CHECK(disk.exists("/data/history").value() == (ahead_ms < 1000));
}

}  // namespace kvhost::engine::testing
