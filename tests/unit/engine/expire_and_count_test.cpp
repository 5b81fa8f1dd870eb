// The operation that changes only a TTL, and the estimated number of keys.
#include <random>

#include "engine_story.hpp"

namespace kvhost::engine::testing {

TEST_CASE("expire changes the expiry and the version, and survives a crash") {
  Story story;
  const uint64_t version = story.put("flushed", "old");
  story.flush();
  WriteBatch batch;
  batch.put(0, "new", "v", Expiry::after_ms(5));
  batch.expire(0, "new", Expiry::never());
  batch.expire(0, "absent", Expiry::after_ms(1000));
  batch.expire(0, "flushed", Expiry::after_ms(1000));
  const WriteResult result = story.write(batch);
  CHECK((result.ops[1].existed && !result.ops[2].existed && result.ops[3].existed));
  story.crash();
  CHECK(story.scan() == "flushed=old new=v");
  CHECK(story.version_of("flushed") > version);
  CHECK(story.engine().get({}, 0, "flushed")->expires_at_ms == result.now_ms + 1000);
  CHECK(story.engine().get({}, 0, "new")->expires_at_ms == 0);
}

TEST_CASE("the estimate of the keys is within a tenth despite overwrites and deletes") {
  Options options = small_options();
  options.memtable_size = 1 << 20;
  options.wal_sync = WalSync::kOff;
  Story story(options);
  std::mt19937_64 random(GENERATE(1, 2));
  std::vector<bool> is_live(120'000);
  const auto key_of = [](std::size_t number) {
    return "user/" + std::to_string(1'000'000 + number);
  };
  for (int round = 0; round < 300; ++round) {
    WriteBatch batch;
    for (int i = 0; i < 1000; ++i) {
      const std::size_t number = random() % is_live.size();
      is_live[number] = random() % 4 != 0;
      is_live[number] ? batch.put(0, key_of(number), std::string(number % 40, 'v'))
                      : batch.erase(0, key_of(number));
    }
    story.write(batch);
  }
  story.erase_range(key_of(10'000), key_of(40'000));
  std::fill(is_live.begin() + 10'000, is_live.begin() + 40'000, false);
  const auto live = static_cast<double>(std::count(is_live.begin(), is_live.end(), true));
  CHECK(story.engine().estimate_keys({})->keys == Approx(live).epsilon(0.1));
  const auto small = story.engine().estimate_keys({0, key_of(0), key_of(1000)});
  CHECK(small->is_exact);
  CHECK(small->keys ==
        static_cast<uint64_t>(std::count(is_live.begin(), is_live.begin() + 1000, true)));
}

}  // namespace kvhost::engine::testing
