// Batches that raise the versions, as a shard does for the keys that it imports.
#include "engine_story.hpp"

namespace kvhost::engine::testing {

TEST_CASE("a version floor lifts its batch and later ones, and survives a crash") {
  Story story;
  story.put("old", "v");
  WriteBatch batch;
  batch.raise_versions(5'000'000);
  batch.put(0, "counter", "1");
  batch.increment(0, "counter", 1);
  const WriteResult result = story.write(batch);
  CHECK(result.ops[0].version == 5'000'001);
  CHECK(result.ops[1].number == 2);
  CHECK(story.write(batch).version == 5'000'004);
  story.crash();
  CHECK(story.version_of("counter") == 5'000'004);
  CHECK(story.put("later", "v") > 5'000'004);
}

TEST_CASE("a version floor has no effect if its batch fails") {
  Story story;
  const uint64_t version = story.put("text", "v");
  WriteBatch batch;
  batch.raise_versions(1000);
  GENERATE(false, true) ? batch.require_absent(0, "text") : batch.increment(0, "text", 1);
  batch.put(0, "other", "v");
  CHECK_FALSE(story.engine().write({}, batch)->outcome.is_ok());
  CHECK(story.put("later", "v") == version + 1);
}

TEST_CASE("a version floor needs batch format 4, and has a limit") {
  using namespace std::string_literals;
  WriteBatch batch;
  WriteBatch floor;
  floor.raise_versions(300);
  batch.append(floor);
  std::string bytes = "\4\0\0\0\0\1\0\0\0\x45\0\0\xac\2"s;
  CHECK(batch.bytes() == bytes);
  CHECK(WriteBatch::parse(bytes).has_value());
  bytes[0] = 3;
  CHECK(WriteBatch::parse(bytes).status().code() == StatusCode::CORRUPTION);
  batch.raise_versions(uint64_t{1} << 55);
  CHECK(WriteBatch::parse(batch.bytes()).status().code() == StatusCode::CORRUPTION);
}

}  // namespace kvhost::engine::testing
