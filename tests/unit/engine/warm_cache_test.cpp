// Compactions and the block cache: readers find in memory what was there before.
#include "engine_story.hpp"

using namespace kvhost::engine;
using namespace kvhost::engine::testing;

namespace {

constexpr int kKeys = 2000;

std::string key_of(int i) { return "key" + std::to_string(100'000 + i); }

// Each put_all() makes one run, too few for a background merge. One that ran just before
// Story::compact() would count as an earlier compaction whose output was never read.
Options one_run_per_round() {
  Options options = small_options();
  options.memtable_size = 1 << 20;
  return options;
}

void put_all(Story& story) {
  for (int i = 0; i < kKeys; ++i) story.put(key_of(i), std::string(100, 'v'));
  story.flush();
}

// How many of the keys can be read without the disk.
int in_memory(Story& story) {
  ReadOptions how;
  how.memory_only = true;
  int found = 0;
  for (int i = 0; i < kKeys; ++i) found += story.engine().get(how, 0, key_of(i))->found() ? 1 : 0;
  return found;
}

}  // namespace

TEST_CASE("what was read from memory is still there after a compaction") {
  Story story(one_run_per_round());
  put_all(story);
  story.compact();
  CHECK(in_memory(story) == 0);
  for (int i = 0; i < kKeys; ++i) story.get(key_of(i));
  REQUIRE(in_memory(story) == kKeys);
  put_all(story);
  REQUIRE(story.engine().statistics().levels.front().runs == 1);
  story.compact();
  CHECK(in_memory(story) == kKeys);
}

TEST_CASE("compactions of what nobody reads leave the cache alone") {
  Story story(one_run_per_round());
  for (int round = 0; round < 3; ++round) {
    put_all(story);
    story.compact();
  }
  CHECK(in_memory(story) == 0);
  CHECK(story.engine().statistics().cache_hits == 0);
}

TEST_CASE("what nobody has read since the last compaction is not brought back again") {
  Story story(one_run_per_round());
  put_all(story);
  for (int i = 0; i < kKeys; ++i) story.get(key_of(i));
  REQUIRE(in_memory(story) == kKeys);
  for (int round = 0; round < 2; ++round) {
    put_all(story);
    story.compact();
  }
  CHECK(in_memory(story) == 0);
}
