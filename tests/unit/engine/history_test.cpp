// Reads of the past, the floor, and the history's files across restarts and faults.
#include <chrono>
#include <string>
#include <thread>
#include <vector>

#include "engine_story.hpp"
#include "history/history_head.hpp"
#include "log/log_format.hpp"

namespace kvhost::engine::testing {
namespace {

constexpr uint64_t kRetentionMs = 3'600'000;

Options with_history(WalSync sync = WalSync::kAlways) {
  Options options = small_options();
  options.wal_sync = sync;
  options.history_retention = std::chrono::milliseconds(kRetentionMs);
  return options;
}

// The keys at `moment` as `a=1 b=2`, or the name of the error.
std::string state_at(Story& story, Moment moment) {
  const auto past = story.engine().snapshot_at(moment);
  return past ? story.scan({}, past->get()) : std::string(past.error().info().name);
}
std::string state_at(Story& story, uint64_t version) {
  return state_at(story, Moment::of_version(version));
}

// The keys that change after `version`, or the name of the error.
std::string changes_after(Story& story, uint64_t version) {
  std::string keys;
  for (ChangeHistory::Page page; version < story.engine().last_sequence(); version = page.version) {
    const Status read = story.engine().read_history(version, page);
    if (!read) return std::string(read.info().name);
    REQUIRE(page.version > version);
    for (const Change& change : page.changes) keys += change.key;
  }
  return keys;
}

std::vector<HistoryFile> closed_files(Story& story) {
  const auto closed = story.engine().closed_history(true);
  REQUIRE(closed.has_value());
  return closed->files;
}

// The history and the compactions work in the background.
template <typename Holds>
bool comes_true(const Holds& holds) {
  const auto until = std::chrono::steady_clock::now() + std::chrono::seconds(60);
  while (!holds() && std::chrono::steady_clock::now() < until) std::this_thread::yield();
  return holds();
}

// The old engine must not tidy up on the disk that has come back.
template <typename End>
void end_abruptly(Story& story, const End& end) {
  story.faults.fail_everything();
  end();
  story.shut();
  story.faults.heal();
}
void kill(Story& story) {
  end_abruptly(story, [&] { story.disk.kill_process(); });
  story.open();
}
void crash(Story& story) {
  end_abruptly(story, [&] { story.disk.crash(); });
  story.open();
}

void fill(Story& story, int keys) {
  for (int i = 0; i < keys; ++i) story.put("key" + std::to_string(i), std::string(1000, 'v'));
}

}  // namespace

TEST_CASE("history: every version and time stays readable through flushes and compactions") {
  Story story(with_history());
  const uint64_t start_ms = story.clock.wall_ms();
  story.put("a", "1");
  story.clock.advance_ms(10);
  WriteBatch batch;
  batch.put(0, "a", "2");
  batch.put(0, "b", "2");
  story.write(batch);
  story.clock.advance_ms(10);
  story.erase_range("a", "b");
  story.erase("b");
  for (int round = 0; round < 3; ++round) {
    CHECK(state_at(story, 0).empty());
    CHECK(state_at(story, 1) == "a=1");
    CHECK(state_at(story, 2) == "a=1");  // inside the batch
    CHECK(state_at(story, 3) == "a=2 b=2");
    CHECK(state_at(story, 4) == "b=2");
    CHECK(state_at(story, Moment::of_time(start_ms - 1)).empty());
    CHECK(state_at(story, Moment::of_time(start_ms + 9)) == "a=1");
    CHECK(state_at(story, Moment::of_time(start_ms + 10)) == "a=2 b=2");
    CHECK(story.scan({}, story.engine().snapshot_before(3, 0)->get()) == "a=2");
    CHECK(story.engine().estimate_keys_in(**story.engine().snapshot_before(4, 0), {})->keys == 2);
    round == 0 ? story.compact() : story.reopen();
  }
  CHECK(story.engine().snapshot_at(Moment::of_version(6)).error().reason() == KVH_REASON_FUTURE);
  CHECK(story.engine().snapshot_at(Moment::of_time(start_ms + 21)).error().reason() ==
        KVH_REASON_FUTURE);
}

TEST_CASE("history: an old read of a key with many versions reads few blocks") {
  Options options = with_history(WalSync::kNever);
  options.memtable_size = 4 << 20;
  options.block_size = 256;
  Story story(options);
  story.put("a", "first");
  constexpr uint64_t kVersions = 5000;
  for (uint64_t version = 2; version <= kVersions; ++version) {
    story.put("hot", std::to_string(version) + std::string(100, 'v'));
  }
  story.put("next", "last");
  story.flush();
  const auto block_reads = [&] {
    const Statistics all = story.engine().statistics();
    return all.cache_hits + all.cache_misses;
  };
  for (uint64_t version = 1; version <= kVersions; version += version < 10 ? 1 : 499) {
    const auto past = story.engine().snapshot_at(Moment::of_version(version));
    const std::string value = std::to_string(version) + std::string(100, 'v');
    const uint64_t before = block_reads();
    CHECK(story.get("hot", past->get()) == (version == 1 ? "(absent)" : value));
    CHECK(story.scan({0, "b", {}}, past->get()) == (version == 1 ? "" : "hot=" + value));
    CHECK(story.scan_back({0, "b", {}}, past->get()) == (version == 1 ? "" : "hot=" + value));
    CHECK(block_reads() - before < 100);
  }
}

TEST_CASE("history: without a retention there are no files, and old ones are deleted") {
  Story story(with_history());
  story.put("a", "1");
  story.put("a", "2");
  story.options().history_retention = {};
  story.reopen();
  CHECK(story.engine().snapshot_at(Moment::of_version(1)).error().reason() ==
        KVH_REASON_NO_HISTORY);
  CHECK_FALSE(*story.disk.exists("db/history"));
  story.compact();
  story.options() = with_history();
  story.reopen();
  CHECK(state_at(story, 1) == "compacted");
  CHECK(state_at(story, 2) == "a=2");
}

TEST_CASE("history: an idle engine frees the deleted data when the retention has passed") {
  const bool is_range = GENERATE(true, false);
  enum class Then : uint8_t { kNothing, kFlush, kCompact };
  const Then then = GENERATE(Then::kNothing, Then::kFlush, Then::kCompact);
  CAPTURE(is_range, then);
  Options options = with_history();
  options.compression = ::kvhost::Codec::kNone;
  Story story(options);
  fill(story, 400);
  story.compact();
  const uint64_t before = story.engine().last_sequence();
  if (is_range) story.erase_range("", std::nullopt);
  for (int i = 0; i < 400 && !is_range; ++i) story.erase("key" + std::to_string(i));
  story.put("kept", "1");
  if (then == Then::kFlush) story.flush();
  if (then == Then::kCompact) story.compact();
  auto pinned = story.engine().snapshot_at(Moment::of_version(before));
  closed_files(story);
  story.clock.advance_ms(kRetentionMs);
  REQUIRE(comes_true([&] { return state_at(story, before) == "compacted"; }));
  const Status refusal = story.engine().snapshot_at(Moment::of_version(before)).error();
  CHECK(refusal.detail(KVH_DETAIL_FLOOR_VERSION) == std::to_string(story.engine().last_sequence()));
  CHECK(story.get("key7", pinned->get()) == std::string(1000, 'v'));
  pinned->reset();
  CHECK(comes_true([&] {
    story.clock.advance_ms(1000);  // deletes are flushed after a pause of ten seconds
    return story.engine().statistics().table_bytes < 40'000;
  }));
}

TEST_CASE("history: an idle engine frees overwritten values that were flushed for the history") {
  const bool is_range = GENERATE(true, false);
  Options options = with_history();
  options.compression = ::kvhost::Codec::kNone;
  Story story(options);
  for (int round = 0; round < 10; ++round) fill(story, 4);
  if (is_range) story.erase_range("", std::nullopt);
  story.flush();
  REQUIRE(story.engine().statistics().table_bytes > 40'000);
  closed_files(story);
  story.clock.advance_ms(kRetentionMs);
  CHECK(comes_true([&] { return story.engine().statistics().table_bytes < 20'000; }));
}

TEST_CASE("history: a quiet hour and a restart leave the time before the next write readable") {
  Story story(with_history());
  story.put("a", "1");
  closed_files(story);
  story.clock.advance_ms(2 * kRetentionMs);
  REQUIRE(comes_true([&] { return story.engine().history_statistics().floor_version == 1; }));
  story.reopen();
  story.erase("a");
  CHECK(state_at(story, Moment::of_time(story.clock.wall_ms() - 60'000)) == "a=1");
}

TEST_CASE("history: the size limit raises the floor") {
  Options options = with_history();
  options.history_max_bytes = 256 << 10;
  Story story(options);
  fill(story, 1000);
  CHECK(comes_true([&] {
    const HistoryStatistics history = story.engine().history_statistics();
    return history.floor_version > 700 && history.bytes <= options.history_max_bytes;
  }));
  CHECK(story.engine().history_statistics().gaps == 0);
  CHECK(story.engine().snapshot_at(Moment::of_version(950)).has_value());
}

TEST_CASE("history: kills leave no gap, and the versions of lost writes cannot be read") {
  Story story(with_history(WalSync::kNever));
  std::vector<uint64_t> starts;
  for (const char* key : {"a", "b"}) {
    story.put(key, "1");
    kill(story);
    starts.push_back(story.engine().last_sequence());
    kill(story);
  }
  const uint64_t lost = story.put("lost", "1");
  CHECK(changes_after(story, 0) == "ablost");
  crash(story);
  story.put("c", "1");
  CHECK(changes_after(story, 0) == "abc");
  CHECK(changes_after(story, starts[0]) == "bc");
  CHECK(changes_after(story, lost) == "compacted");
  CHECK(state_at(story, lost) == "compacted");
  CHECK(state_at(story, starts[1]) == "a=1 b=1");
  CHECK(story.engine().history_statistics().gaps == 0);
}

TEST_CASE("history: a closed file holds only writes that survive a power cut") {
  Story story(with_history(WalSync::kNever));
  story.put("a", "1");
  const std::vector<HistoryFile> before = closed_files(story);
  crash(story);
  CHECK(story.get("a") == "1");
  CHECK(closed_files(story).front() == before.front());
}

TEST_CASE("history: a new incarnation continues the files of the earlier one") {
  Story story(with_history());
  story.put("a", "1");
  REQUIRE(story.engine().advance_sequence().is_ok());
  story.put("b", "1");
  crash(story);
  CHECK(changes_after(story, 0) == "ab");
  CHECK(state_at(story, 2) == "compacted");
  const std::vector<HistoryFile> files = closed_files(story);
  REQUIRE(files.size() == 2);
  CHECK(files[0].incarnation == story.engine().identity().incarnations[0]);
  CHECK(files[1].incarnation == story.engine().identity().incarnation());
}

TEST_CASE("history: the power fails at each call of writing, closing, flushing and recovering") {
  const WalSync sync = GENERATE(WalSync::kAlways, WalSync::kNever);
  for (uint64_t nth = 1;; ++nth) {
    INFO("the power fails at call " << nth);
    Story story(with_history(sync));
    story.put("a", "0");
    story.flush();
    story.disk.set_crash_after(nth, nth);
    for (const char* value : {"1", "2", "3", "4"}) {
      WriteBatch batch;
      batch.put(0, "a", value);
      if (!story.engine().write({}, batch)) break;
      if (*value == '1') static_cast<void>(story.engine().closed_history(true));
      if (*value == '2') static_cast<void>(story.engine().compact(std::nullopt));
      if (*value == '4') static_cast<void>(story.engine().snapshot_at(Moment::of_version(1)));
    }
    const bool has_died = story.disk.is_dead();
    end_abruptly(story, [&] { story.disk.crash({nth % 2 == 0, nth}); });
    story.disk.set_crash_after(1 + nth % 40, nth);
    static_cast<void>(story.try_open());
    story.disk.crash({nth % 3 == 0, nth + 1});
    story.open();
    const uint64_t last = story.version_of("a");
    REQUIRE(changes_after(story, 0) == std::string(last, 'a'));
    for (uint64_t version = 1; version <= last; ++version) {
      REQUIRE(state_at(story, version) == "a=" + std::to_string(version - 1));
    }
    if (has_died) continue;
    CHECK(nth > 20);
    break;
  }
}

TEST_CASE("history: a corrupt, truncated or missing file raises the floor and loses no data") {
  const int fault = GENERATE(0, 1, 2, 3);
  Story story(with_history());
  for (const char* value : {"1", "2", "3"}) {
    story.put("a", value);
    story.put("b", value);
    closed_files(story);
  }
  const HistoryFile second = closed_files(story)[1];
  const std::string path = "db/history/" + second.name();
  if (fault == 0) story.disk.flip_bits(path, second.bytes - 12, 1);
  if (fault == 1) story.disk.flip_bits(path, 20, 1);
  if (fault == 2) REQUIRE(story.disk.truncate(path, second.bytes - 8).is_ok());
  if (fault == 3) REQUIRE(story.disk.remove(path).is_ok());
  const Status refusal = story.engine().snapshot_at(Moment::of_version(3)).error();
  CHECK(refusal.code() == StatusCode::COMPACTED);
  CHECK(refusal.detail(KVH_DETAIL_FLOOR_VERSION) == "4");
  CHECK(story.engine().history_statistics().gaps == 1);
  story.reopen();
  CHECK(changes_after(story, 1) == "compacted");
  CHECK(state_at(story, 5) == "a=3 b=2");
  CHECK(story.scan() == "a=3 b=3");
}

TEST_CASE("history: a closed file of a newer format fails the read, and stays") {
  Story story(with_history());
  for (const char* value : {"1", "2", "3"}) {
    story.put("a", value);
    story.put("b", value);
    closed_files(story);
  }
  const std::string path = "db/history/" + closed_files(story)[1].name();
  story.disk.flip_bits(path, 8, 2);
  CHECK(story.engine().snapshot_at(Moment::of_version(3)).status().code() ==
        StatusCode::FORMAT_UNSUPPORTED);
  story.disk.flip_bits(path, 8, 2);
  CHECK(state_at(story, 3) == "a=2 b=1");
  CHECK(story.engine().history_statistics().gaps == 0);
}

TEST_CASE("history: an open file of a newer format stops the start, and stays") {
  Story story(with_history());
  story.put("a", "1");
  REQUIRE(story.engine().close().is_ok());
  const std::string path = "db/history/open.log";
  std::string head = HistoryHead().encode();
  head[8] = 2;
  SegmentHeader header;
  header.number = kHistorySegment;
  std::string bytes = encode_segment_header(header);
  append_record(bytes, RecordKind::kPayload, head, {kHistorySegment, bytes.size()}, 0, {});
  REQUIRE(story.disk.create_directories("db/history").is_ok());
  static_cast<void>(story.disk.remove(path));
  REQUIRE((*story.disk.create(path))->append(bytes).is_ok());
  CHECK(story.try_open().status().code() == StatusCode::FORMAT_UNSUPPORTED);
  CHECK(story.disk.file_size(path).value_or(0) == bytes.size());
}

TEST_CASE("history: writes and flushes go on while its files cannot be written") {
  const std::string call = GENERATE("append", "sync", "create");
  Story story(with_history());
  story.put("a", "1");
  closed_files(story);
  story.faults.fail(call + " open.log nth=1 always EIO");
  for (int i = 0; i < 3; ++i) {
    story.put("a", "2");
    story.flush();
  }
  CHECK(story.engine().history_statistics().gaps == 1);
  CHECK(state_at(story, 1) == "compacted");
  story.faults.heal();
  story.put("b", "3");
  CHECK(state_at(story, 4) == "a=2");
  CHECK(changes_after(story, 4) == "b");
}

TEST_CASE("history: a failed sync of the WAL leaves no gap") {
  Story story(with_history(WalSync::kNever));
  story.put("a", "1");
  story.faults.fail("sync db/wal/*.log nth=1 once EIO");
  CHECK(story.engine().closed_history(true).status().code() == StatusCode::IO_ERROR);
  REQUIRE(story.engine().resume().is_ok());
  CHECK(closed_files(story).size() == 1);
  CHECK(changes_after(story, 0) == "a");
}

TEST_CASE("history: a disk that runs low loses the history before it refuses a write") {
  Story story(with_history());
  fill(story, 200);
  story.flush();
  REQUIRE(state_at(story, 0).empty());
  constexpr uint64_t kAmple = uint64_t{1} << 30;
  story.disk.set_capacity(kAmple);
  story.disk.set_capacity(kAmple - *story.disk.free_bytes("db") + (100 << 10));
  CHECK(comes_true([&] { return story.engine().history_statistics().gaps == 1; }));
  CHECK(state_at(story, 0) == "compacted");
  story.put("a", "1");
  CHECK(story.engine().background_error().is_ok());
}

TEST_CASE("history: files are discarded unless the MANIFEST vouches for the old versions") {
  Story story(with_history());
  story.put("a", "1");
  story.put("a", "2");
  REQUIRE(story.engine().checkpoint("copy").is_ok());
  story.shut();
  REQUIRE(story.disk.rename("db/history", "copy/history").is_ok());
  Environment environment;
  environment.file_system = &story.disk;
  environment.clock = &story.clock;
  const auto copy = Engine::open("copy", with_history(), environment);
  REQUIRE(copy.has_value());
  CHECK((*copy)->history_statistics().floor_version == 2);
}

}  // namespace kvhost::engine::testing
