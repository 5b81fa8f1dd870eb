// Memory and descriptors do not grow with the data.
#include <atomic>
#include <thread>

#include "unit/scale/scale_story.hpp"

namespace kvhost::engine::testing {
namespace {

std::string value_of(uint64_t i) {
  Random random(i);
  return noise(random, 100);
}

void put_range(Story& story, uint64_t first, uint64_t end) {
  for (uint64_t i = first; i < end; i += 100) {
    WriteBatch batch;
    for (uint64_t j = i; j < i + 100; ++j) batch.put(0, numbered("key", j), value_of(j));
    story.write(batch);
    story.clock.advance_ms(1);
  }
  story.flush();
}

void read_some(Story& story, uint64_t end) {
  for (uint64_t i = 0; i < end; i += 97) REQUIRE(story.get(numbered("key", i)) == value_of(i));
  REQUIRE(story.get(numbered("key", end / 2) + "+") == "(absent)");
}

TEST_CASE("filters and fences are resident while they fit, and paged beyond that") {
  Options options = scale_options();
  options.memory = 768 << 10;
  options.target_file_size = 8 << 20;
  options.table_format = GENERATE(1, 2);
  Story story(options);
  put_range(story, 0, 20'000);
  story.compact();
  // The policy goes on to merge small tables, and its outputs stay closed until they are read.
  settle(story);
  read_some(story, 20'000);
  const Statistics small = settle(story);
  CHECK_FALSE(small.pages_indexes);
  CHECK(small.filter_and_fence_bytes > small.table_bytes / 100);

  // A snapshot of the tree keeps the files of the resident readers on the disk.
  auto early = story.engine().iterator({}, {}).value();
  early->seek_to_first();
  put_range(story, 20'000, 300'000);
  story.compact();
  uint64_t early_keys = 0;
  for (; early->valid(); early->next()) ++early_keys;
  CHECK(early_keys == 20'000);
  early.reset();

  story.reopen();
  read_some(story, 300'000);
  const Statistics large = settle(story);
  CHECK(large.pages_indexes);
  CHECK(large.filter_and_fence_bytes < large.table_bytes / 2000);
  CHECK(large.block_cache_capacity_bytes > options.memory / 2);
  CHECK(count_keys(story) == 300'000);
  CHECK(story.engine().scrub({.bytes_per_second = 0}).value().damage.empty());

  story.erase_range(numbered("key", 20'000), std::nullopt);
  story.compact();
  read_some(story, 20'000);
  CHECK_FALSE(settle(story).pages_indexes);
  CHECK(story.disk.list("db/tables").value().size() == settle(story).tables);
}

TEST_CASE("tables that were resident are paged when the database has grown around them") {
  Options options = scale_options();
  options.memory = 768 << 10;
  options.memtable_size = 128 << 10;
  Story story(options);
  story.engine().set_policy(shipped_policy("leveled", 2 << 20), "leveled");
  std::atomic<uint64_t> written{0};
  std::atomic<uint64_t> wrong{0};
  std::jthread reader([&](const std::stop_token& stop) {
    for (Random random(1); !stop.stop_requested(); std::this_thread::yield()) {
      if (written == 0) continue;
      const uint64_t i = random.below(written);
      const auto found = story.engine().get({}, 0, numbered("key", i));
      wrong += found && found->found() && found->value.view() == value_of(i) ? 0 : 1;
    }
  });
  for (; written < 160'000; written += 20'000) {
    put_range(story, written, written + 20'000);
    read_some(story, written + 20'000);
  }
  reader = {};
  CHECK(wrong == 0);
  story.flush();
  const Statistics end = settle(story);
  CHECK(end.pages_indexes);
  CHECK(end.filter_and_fence_bytes < end.table_bytes / 200);
}

TEST_CASE("hundreds of tables share a few descriptors") {
  Options options = scale_options();
  options.max_open_tables = 8;
  Story story(options);
  story.engine().set_policy(shipped_policy("leveled", 16 << 10), "leveled");
  put_range(story, 0, 50'000);
  put_range(story, 0, 50'000);
  story.compact();
  REQUIRE(settle(story).tables > 300);
  std::atomic<uint64_t> wrong{0};
  {
    std::vector<std::jthread> readers;
    for (uint64_t seed = 0; seed < 3; ++seed) {
      readers.emplace_back([&, seed] {
        Random random(seed);
        for (int read = 0; read < 2000; ++read) {
          const uint64_t i = random.below(50'000);
          const auto found = story.engine().get({.fill_cache = false}, 0, numbered("key", i));
          wrong += found && found->value.view() == value_of(i) ? 0 : 1;
        }
      });
    }
  }
  CHECK(wrong == 0);
  CHECK(count_keys(story) == 50'000);
  CHECK(settle(story).open_tables == 8);

  // When the process has no descriptor left, the tables give up some of their own.
  story.reopen();
  read_some(story, 10'000);
  story.faults.fail("open *.sst nth=1 once EMFILE");
  CHECK(story.get(numbered("key", 49'999)) == value_of(49'999));
  CHECK(story.faults.faults() == 1);
}

TEST_CASE("a merge of tiny records ends a table before its filter takes much memory") {
  Options options = scale_options();
  options.memtable_size = 4 << 20;
  options.memory = 64 << 20;
  options.target_file_size = 1 << 30;
  Story story(options);
  story.engine().set_policy(std::make_shared<IdlePolicy>(), "idle");
  for (uint64_t i = 0; i < 600'000; i += 1000) {
    WriteBatch batch;
    for (uint64_t j = i; j < i + 1000; ++j) batch.put(0, numbered("", j), "");
    story.write(batch);
  }
  story.compact();
  CHECK(settle(story).tables == 2);
}

// Lets merges write their outputs, but not read them back.
class ReadBackGate final : private FileInterceptor, public InterceptingFileSystem {
 public:
  explicit ReadBackGate(FileSystem& files)
      : InterceptingFileSystem(files, static_cast<FileInterceptor&>(*this)) {}

  std::atomic<bool> is_shut{false};
  std::atomic<bool> is_waiting{false};

 private:
  FileVerdict on_call(const FileCall& call) override {
    if (!is_shut || !call.path.ends_with(".sst")) return {};
    if (call.kind == "sync") has_written_ = true;
    if (call.kind != "open" || !has_written_) return {};
    is_waiting = true;
    is_waiting.notify_all();
    is_shut.wait(true);
    return {};
  }
  std::atomic<bool> has_written_{false};
};

TEST_CASE("the statistics show what a running merge has written") {
  CrashFileSystem disk;
  ReadBackGate gate(disk);
  Environment environment;
  environment.file_system = &gate;
  environment.policy = std::make_shared<IdlePolicy>();
  const auto engine = Engine::open("db", scale_options(), environment).value();
  for (uint64_t i = 0; i < 2; ++i) {
    WriteBatch batch;
    batch.put(0, "a", value_of(i));
    REQUIRE(engine->write({}, batch));
    REQUIRE(engine->flush().is_ok());
  }
  gate.is_shut = true;
  std::jthread merger([&] { static_cast<void>(engine->compact(std::nullopt)); });
  gate.is_waiting.wait(false);
  const auto running = engine->statistics().merge_output_bytes;
  gate.is_shut = false;
  gate.is_shut.notify_all();
  merger.join();
  CHECK(running == std::map<uint32_t, uint64_t>{{0, engine->statistics().table_bytes}});
  CHECK(engine->statistics().merge_output_bytes.empty());
}

TEST_CASE("leveled rewrites a large level only file by file") {
  // A pause in the compactions stands for writes that outrun them.
  Story story(scale_options());
  story.engine().set_policy(shipped_policy("leveled", 16 << 10), "leveled");
  put_range(story, 0, 40'000);
  story.compact();
  const Statistics loaded = settle(story);
  story.engine().set_policy(std::make_shared<IdlePolicy>(), "idle");
  Random random(1);
  for (int i = 0; i < 7000; ++i) story.put(numbered("key", random.below(40'000)), value_of(i));
  story.flush();
  // At 24 runs in level 0, the engine would start a compaction of its own.
  const Statistics paused = settle(story);
  REQUIRE(paused.compactions == loaded.compactions);
  REQUIRE(paused.levels.front().runs >= 20);

  struct Observed final : LeveledPolicy {
    using LeveledPolicy::LeveledPolicy;
    void job_done(const JobReport& report) override {
      largest = std::max(largest.load(), report.bytes_read);
    }
    std::atomic<uint64_t> largest{0};
  };
  const auto policy = std::make_shared<Observed>(
      LeveledOptions{.level_base_bytes = 64 << 10, .target_file_bytes = 16 << 10});
  story.engine().set_policy(policy, "leveled");
  CHECK(settle(story).levels.front().level != 0);
  CHECK(policy->largest < loaded.table_bytes / 3);
}

TEST_CASE("range deletes do not pile up in memory") {
  Options options = scale_options();
  options.memory = 1 << 20;
  Story story(options);
  story.engine().set_policy(shipped_policy("time-window"), "time-window");
  put_range(story, 0, 1000);
  for (uint64_t round = 0; round < 20; ++round) {
    for (uint64_t i = 0; i < 1000; ++i) {
      const std::string key = numbered("key", i) + numbered("/", round);
      story.erase_range(key, key + "/end");
    }
    story.flush();
    story.clock.advance_ms(kHourMs);
    REQUIRE(count_keys(story) == 1000);
    settle(story);
  }
  uint64_t range_deletes = 0;
  for (const TreeRun& run : story.engine().tree().runs) {
    for (const TreeFile& file : run.files) range_deletes += file.view.range_deletes;
  }
  CHECK(range_deletes < 4000);
}

}  // namespace
}  // namespace kvhost::engine::testing
