// Deleted data leaves a full disk, although no merge of whole SSTables has space.
#include <thread>

#include "engine_story.hpp"

namespace kvhost::engine::testing {

TEST_CASE("a full disk gets back the space of the records that no reader needs") {
  Options options = small_options();
  options.compression = Codec::kNone;
  options.reserve_bytes = 32 << 10;
  options.min_free_bytes = 64 << 10;
  Story story(options);
  const auto eventually = [&](const auto& condition) {
    for (int i = 0; i < 12'000 && !condition(); ++i) {
      story.clock.advance_ms(50);
      std::this_thread::sleep_for(std::chrono::milliseconds(5));
    }
    return condition();
  };
  const auto is_full = [&] { return !story.engine().background_error().is_ok(); };
  const auto key = [](int number) { return "key" + std::to_string(1000 + number); };
  const std::string value(4000, 'v');
  constexpr int kKeys = 200;
  for (int i = 0; i < kKeys; ++i) {
    story.put(key(i) + "/gone", value);
    story.put(key(i) + "/kept", "old");
  }
  story.flush();
  story.compact();
  story.reopen();  // removes the inputs of the compaction
  story.disk.set_capacity(uint64_t{16} << 20);
  int ballasts = 0;
  // The engine may allocate a WAL segment or its reserve meanwhile.
  REQUIRE(eventually([&] {
    constexpr uint64_t kLeftFree = 60 << 10;
    const uint64_t free = *story.disk.free_bytes("/");
    if (is_full()) return true;
    if (free <= kLeftFree) return false;
    const std::string name = "ballast" + std::to_string(++ballasts);
    static_cast<void>(story.disk.create_preallocated(name, free - kLeftFree));
    return false;
  }));

  const bool uses_ranges = GENERATE(true, false);
  WriteBatch deletes;
  for (int i = 0; i < kKeys; ++i) {
    if (uses_ranges) deletes.erase_range(0, key(i), key(i) + "/h");
    if (!uses_ranges) deletes.erase(0, key(i) + "/gone");
  }
  story.write(deletes);
  {
    const auto reader = story.engine().snapshot();
    story.erase_range(key(0), key(kKeys / 2));
    REQUIRE(eventually([&] { return !is_full(); }));
    for (int i = 0; i < kKeys; ++i) REQUIRE(story.get(key(i) + "/kept", reader.get()) == "old");
  }
  story.crash();
  for (int i = 0; i < kKeys; ++i) {
    REQUIRE(story.get(key(i) + "/gone") == "(absent)");
    REQUIRE(story.get(key(i) + "/kept") == (i < kKeys / 2 ? "(absent)" : "old"));
  }
}

}  // namespace kvhost::engine::testing
