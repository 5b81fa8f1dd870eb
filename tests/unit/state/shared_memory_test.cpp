// A database that a checkpoint has replaced stays within its successor's memory budget.
#include "state/held_state.hpp"
#include "state_world.hpp"

namespace kvhost::engine::testing {

TEST_CASE("a replaced state that is still read gives up its cache and its memtables") {
  Replica source;
  Replica target;
  source.open();
  target.open();
  REQUIRE(source.apply_to(10).is_ok());
  WriteBatch batch;
  for (int i = 0; i < 2000; ++i) batch.put(0, "old" + std::to_string(i), std::string(1000, 'v'));
  const OrderedBatch ordered{1'000, batch.bytes()};
  REQUIRE(target.engine->apply({"test", 1, 2, 1}, std::span(&ordered, 1)).has_value());
  REQUIRE(target.engine->flush().is_ok());
  REQUIRE(target.apply_to(3).is_ok());

  const auto snapshot = target.engine->snapshot();
  Engine& old = *static_cast<const HeldSnapshot&>(*snapshot).state()->engine;
  const auto found_keys = [&] {
    ReadOptions options;
    options.snapshot = snapshot.get();
    int found = 0;
    for (int i = 0; i < 2000; ++i) {
      found += target.engine->get(options, 0, "old" + std::to_string(i))->found() ? 1 : 0;
    }
    return found;
  };
  REQUIRE(found_keys() == 2000);
  REQUIRE(old.statistics().block_cache_bytes > 1 << 20);

  REQUIRE(install(source, source.make_checkpoint(), target).is_ok());
  for (int i = 0; i < 3'000 && old.statistics().memtable_entries != 0; ++i) {
    std::this_thread::sleep_for(std::chrono::milliseconds(10));
  }
  CHECK(old.statistics().memtable_entries == 0);
  CHECK(found_keys() == 2000);
  CHECK(old.statistics().block_cache_bytes <= 64 << 10);
}

}  // namespace kvhost::engine::testing
