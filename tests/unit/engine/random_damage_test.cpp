// Anything may happen to the files of a node that is down. Whatever was acknowledged is there, or
// somebody says that it is not: the start, or the read.
#include "base/random.hpp"
#include "engine_story.hpp"

using namespace kvhost;                   // NOLINT(*-build-using-namespace)
using namespace kvhost::engine;           // NOLINT(*-build-using-namespace)
using namespace kvhost::engine::testing;  // NOLINT(*-build-using-namespace)

namespace {

// Every file of the database that means something.
std::vector<std::string> files_of(CrashFileSystem& disk) {
  std::vector<std::string> files;
  for (const std::string& folder :
       {std::string("db"), std::string("db/tables"), std::string("db/wal")}) {
    const std::vector<std::string> names = *disk.list(folder);
    for (const std::string& name : names) {
      const bool is_spare = name.starts_with("spare-") || name == "RESERVE" || name == "LOCK";
      if (!is_spare && name != "tables" && name != "wal") files.push_back(folder + "/" + name);
    }
  }
  return files;
}

// Damages one file, and tells how.
std::string damage(CrashFileSystem& disk, Random& random) {
  const std::vector<std::string> files = files_of(disk);
  const std::string& path = files[random.below(files.size())];
  const uint64_t size = *disk.file_size(path);
  if (size == 0) {
    REQUIRE(disk.remove(path).is_ok());
    return "removed " + path;
  }
  const uint64_t at = random.below(std::min<uint64_t>(size, 12'000));
  const std::string place =
      path + " of " + std::to_string(size) + " bytes, offset " + std::to_string(at);
  switch (random.below(5)) {
    case 0:
      REQUIRE(disk.remove(path).is_ok());
      return "removed " + path;
    case 1:
      REQUIRE(disk.truncate(path, at).is_ok());
      return "cut " + place;
    case 2: {
      const uint64_t length = std::min<uint64_t>(size - at, 1 + random.below(4096));
      const auto file = disk.open_positioned(path);
      REQUIRE((*file)->write_at(at, std::string(length, '\0')).is_ok());
      return "zeroed " + std::to_string(length) + " bytes of " + place;
    }
    default:
      disk.flip_bits(path, at, static_cast<uint8_t>(1 + random.below(255)));
      return "changed a byte of " + place;
  }
}

}  // namespace

TEST_CASE("damage of any kind anywhere loses nothing in silence") {
  int refused = 0, failed_reads = 0, harmless = 0;
  for (uint64_t seed = 1; seed <= 400; ++seed) {
    Random random(seed);
    Story story;
    std::vector<std::string> values;
    for (int i = 0; i < 30; ++i) {
      values.push_back("value" + std::to_string(i) + std::string(random.below(300), 'v'));
      story.put("k" + std::to_string(i), values.back());
      if (random.one_in(20)) story.flush();
    }
    story.put("k0", "deleted soon");
    story.erase("k0");
    // After a kill the log's end is known by its last mark alone, and that may be hit with it.
    REQUIRE(story.engine().close().is_ok());
    story.shut();
    const std::string what = damage(story.disk, random);
    INFO("seed " << seed << ": " << what);
    auto opened = story.try_open();
    if (!opened) {
      INFO(opened.error().to_string());
      CHECK(opened.error().code() != StatusCode::INTERNAL);
      ++refused;
      continue;
    }
    bool is_whole = true;
    for (std::size_t i = 0; i < values.size(); ++i) {
      const auto got = (*opened)->get({}, 0, "k" + std::to_string(i));
      is_whole = is_whole && got.has_value();
      if (!got) continue;
      INFO("k" << i);
      REQUIRE(got->found() == (i != 0));
      if (i != 0) REQUIRE(got->value.view() == values[i]);
    }
    ++(is_whole ? harmless : failed_reads);
  }
  INFO(refused << " refused, " << failed_reads << " with failed reads, " << harmless
               << " harmless");
  CHECK(refused > 100);
  CHECK(failed_reads > 0);
}

// The MANIFEST has lost the edit of the last flush, and the log has moved on since.
TEST_CASE("a start that is refused removes nothing that a repair needs") {
  Story story;
  for (int i = 0; i < 200; ++i) story.put("k" + std::to_string(i), std::string(1000, 'v'));
  story.flush();
  REQUIRE(story.engine().wait_until_idle().is_ok());
  story.halt();
  story.disk.kill_process();
  const std::vector<std::string> tables = *story.disk.list("db/tables");
  REQUIRE_FALSE(tables.empty());
  const std::vector<std::string> names = *story.disk.list("db");
  for (const std::string& name : names) {
    // Behind the first record of a database that was new.
    if (name.starts_with("MANIFEST-")) REQUIRE(story.disk.truncate("db/" + name, 120).is_ok());
  }
  const auto opened = story.try_open();
  REQUIRE_FALSE(opened.has_value());
  CHECK(opened.error().code() == StatusCode::CORRUPTION);
  CHECK(*story.disk.list("db/tables") == tables);
}
