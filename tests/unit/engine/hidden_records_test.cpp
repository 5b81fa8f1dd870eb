// The work of a scan does not grow with the records that it must hide. The work is measured in
// lookups of blocks, not in time.
#include <atomic>
#include <random>
#include <set>
#include <thread>

#include "engine/empty_ranges.hpp"
#include "engine_story.hpp"

namespace kvhost::engine::testing {
namespace {

std::string item_key(int number) { return "item/" + std::to_string(1'000'000 + number); }

std::string edge_key(Engine& engine, bool is_last, const Snapshot* snapshot = nullptr) {
  ReadOptions options;
  options.snapshot = snapshot;
  const auto rows = std::move(*engine.iterator(options, {}));
  is_last ? rows->seek_to_last() : rows->seek_to_first();
  return rows->valid() ? std::string(rows->key()) : "";
}

uint64_t block_lookups(Story& story) {
  const Statistics statistics = story.engine().statistics();
  return statistics.cache_hits + statistics.cache_misses;
}

}  // namespace

TEST_CASE("a scan seeks past deleted, covered and expired keys in both directions") {
  const int how = GENERATE(0, 1, 2);
  const bool is_last = GENERATE(false, true);
  Options options = small_options();
  options.memtable_size = 2 << 20;
  Story story(options);
  WriteBatch puts;
  WriteBatch deletes;
  for (int i = 0; i < 5000; ++i) {
    puts.put(0, item_key(i), std::string(100, 'v'), how == 2 ? Expiry::after_ms(1000) : Expiry());
    if (how == 0) deletes.erase(0, item_key(i));
  }
  if (how == 1) deletes.erase_range(0, "item/", "item0");
  story.write(puts);
  const std::string live = is_last ? "a" : "z";
  story.put(live, "v");
  story.flush();
  const auto before = story.engine().snapshot();
  if (how != 2) story.write(deletes);
  story.clock.advance_ms(2000);

  const uint64_t start = block_lookups(story);
  CHECK(edge_key(story.engine(), is_last) == live);
  const uint64_t after_first = block_lookups(story);
  CHECK(edge_key(story.engine(), is_last) == live);
  CHECK(after_first - start > 100);
  CHECK(block_lookups(story) - after_first < 10);

  if (how != 2)
    CHECK(edge_key(story.engine(), is_last, before.get()) == item_key(is_last ? 4999 : 0));
  story.put(item_key(2500), "again");
  CHECK(edge_key(story.engine(), is_last) == item_key(2500));
}

TEST_CASE("a scan seeks past the versions of one key in both directions") {
  Story story;
  std::vector<std::unique_ptr<Snapshot>> snapshots;
  story.put("a", "first");
  for (int i = 0; i < 2000; ++i) {
    story.put("m", std::to_string(i) + std::string(400, 'v'));
    snapshots.push_back(story.engine().snapshot());
  }
  story.put("z", "last");
  story.compact();
  for (const std::size_t version : {0, 1000, 1999}) {
    const std::string middle = "m=" + std::to_string(version) + std::string(400, 'v');
    const uint64_t start = block_lookups(story);
    CHECK(story.scan({}, snapshots[version].get()) == "a=first " + middle);
    CHECK(story.scan_back({}, snapshots[version].get()) == middle + " a=first");
    if (version == 1999) CHECK(block_lookups(story) - start < 20);
  }
}

TEST_CASE("a range is only proposed while the reader has not seen every write") {
  EmptyRanges ranges;
  uint64_t expired_ms = 0;
  CHECK_FALSE(ranges.begin_batch(11));
  ranges.note_empty("b", "y", {10, 0});
  CHECK_FALSE(ranges.skip("c", true, {11, 0}, expired_ms));
  REQUIRE(ranges.begin_batch(12));
  ranges.note_put("m");
  ranges.note_empty("b", "y", {11, 500});
  CHECK(ranges.skip("c", true, {12, 500}, expired_ms) == "m");
  CHECK(ranges.skip("x", false, {12, 500}, expired_ms) == std::string("m\0", 2));
  CHECK_FALSE(ranges.skip("c", true, {10, 500}, expired_ms));
  CHECK_FALSE(ranges.skip("c", true, {12, 499}, expired_ms));
}

TEST_CASE("a queue with items that return never shows a wrong head to concurrent readers") {
  Options options = small_options();
  options.wal_sync = WalSync::kOff;
  Story story(options);
  // Each batch keeps the key "~head" equal to the first key, which readers compare in one snapshot.
  story.put("~head", "~head");
  std::atomic<bool> is_over{false};
  std::atomic<int> wrong{0};
  const auto read = [&] {
    while (!is_over) {
      const auto snapshot = story.engine().snapshot();
      const auto head = story.engine().get({snapshot.get()}, 0, "~head");
      if (edge_key(story.engine(), false, snapshot.get()) != head->value.view()) ++wrong;
    }
  };
  std::jthread first(read);
  std::jthread second(read);
  std::mt19937_64 random(1);
  std::set<std::string> items = {"~head"};
  for (int i = 1; i < 20'000; ++i) {
    WriteBatch batch;
    const std::string added = item_key(random() % 50 == 0 ? static_cast<int>(random() % i) : i);
    batch.put(0, *items.insert(added).first, "v");
    while (items.size() > 1 + random() % 8) batch.erase(0, items.extract(items.begin()).value());
    batch.put(0, "~head", *items.begin());
    if (!story.engine().write({}, batch)) ++wrong;
  }
  is_over = true;
  first.join();
  second.join();
  CHECK(wrong == 0);
}

}  // namespace kvhost::engine::testing
