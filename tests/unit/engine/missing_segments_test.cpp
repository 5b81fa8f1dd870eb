// The newest WAL segments are deleted after a crash.
#include "engine_story.hpp"
#include "kvhost/engine/repair.hpp"
#include "kvhost/engine/verify.hpp"
#include "log/log_format.hpp"
#include "log/segment_chain.hpp"

namespace kvhost::engine::testing {

TEST_CASE("deleted newest WAL segments are noticed, and repair is the way out") {
  Options options = small_options();
  options.memtable_size = 1 << 20;
  options.wal_sync = GENERATE(WalSync::kAlways, WalSync::kInterval, WalSync::kNever);
  const bool is_power_cut = GENERATE(false, true);
  const std::size_t deleted = GENERATE(1U, 3U);
  Story story(options);
  for (int i = 0; i < 300; ++i) story.put("key" + std::to_string(i), std::string(1000, 'v'));
  REQUIRE(story.engine().sync_wal());
  story.halt();
  is_power_cut ? story.disk.crash({}) : story.disk.kill_process();
  const VerifyReport intact = verify_database(story.disk, "db").value();
  REQUIRE(intact.is_whole());

  auto numbers = segment_numbers(story.disk.list("db/wal").value());
  // The crash may interrupt the preparation of a segment, which has no records until it is marked.
  const std::string last = segment_file_name(numbers.back());
  if (!story.disk.exists("db/wal/newest-" + last.substr(0, last.find('.'))).value()) {
    REQUIRE(story.disk.remove("db/wal/" + last));
    REQUIRE(verify_database(story.disk, "db").value().last_sequence == intact.last_sequence);
    numbers.pop_back();
  }
  REQUIRE(numbers.size() > deleted);
  for (std::size_t i = numbers.size() - deleted; i < numbers.size(); ++i) {
    REQUIRE(story.disk.remove("db/wal/" + segment_file_name(numbers[i])));
  }
  const auto names_newest = Catch::Contains(segment_file_name(numbers.back()));
  const Status refused = story.try_open().status();
  REQUIRE(refused.code() == StatusCode::CORRUPTION);
  CHECK_THAT(refused.message(), names_newest && Catch::Contains("kvctl repair db"));
  const VerifyReport verified = verify_database(story.disk, "db").value();
  REQUIRE_FALSE(verified.is_whole());
  CHECK_THAT(verified.damage.front().problem, names_newest);

  const RepairReport repaired = repair_database(story.disk, "db", "repaired", {}).value();
  REQUIRE_FALSE(repaired.lost.empty());
  CHECK_THAT(repaired.lost.back(), names_newest);
  const auto engine = Engine::open("repaired", options, {.file_system = &story.disk}).value();
  CHECK(engine->get({}, 0, "key0").value().found());
}

TEST_CASE("a WAL that lacks its marker too is missed by verify and by repair") {
  const bool is_all_gone = GENERATE(false, true);
  Story story(small_options());
  for (const char* key : {"first", "second"}) {
    story.put(key, "v");
    story.halt();
    story.disk.kill_process();
    if (*key == 'f') story.open();
  }
  const std::vector<std::string> names = story.disk.list("db/wal").value();
  const uint64_t newest = segment_numbers(names).back();
  for (const std::string& name : names) {
    if (is_all_gone || name.starts_with("newest-") || name == segment_file_name(newest)) {
      REQUIRE(story.disk.remove("db/wal/" + name));
    }
  }
  if (is_all_gone) REQUIRE(story.disk.remove_directory("db/wal"));
  CHECK_FALSE(verify_database(story.disk, "db").value().is_whole());
  CHECK_FALSE(repair_database(story.disk, "db", "repaired", {}).value().lost.empty());
  CHECK(story.try_open().status().code() == StatusCode::CORRUPTION);
}

}  // namespace kvhost::engine::testing
