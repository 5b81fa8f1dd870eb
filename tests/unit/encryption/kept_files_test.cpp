// The encrypted formats that tests/data/fixtures does not contain. KVHOST_REWRITE=1 writes a file
// that is missing, and never changes one.
#include <filesystem>

#include "history/history_page.hpp"
#include "history/history_reader.hpp"
#include "key_story.hpp"
#include "support/golden_file.hpp"

namespace kvhost::engine::testing {
namespace {

std::string kept_file(const std::string& name, const std::string& bytes_if_missing) {
  const std::filesystem::path path = kvhost::testing::test_data() + "/" + name;
  if (kvhost::testing::is_rewriting() && !std::filesystem::exists(path)) {
    std::filesystem::create_directories(path.parent_path());
    std::ofstream(path, std::ios::binary) << bytes_if_missing;
  }
  return path;
}

TEST_CASE("encryption: a batch of version 7 is read for ever") {
  WriteBatch batch;
  batch.put(0, "key", "value");
  const std::string path =
      kept_file("fuzz/batch/v7-encrypted", encrypt_batch(fixture_key(), batch.bytes()));
  const auto kept = read_whole_file(posix_file_system(), path, 1000);
  REQUIRE_OK(kept.status());
  REQUIRE(key_of_batch(*kept) == fixture_key());
  CHECK(*decrypt_batch(*kept) == batch.bytes());
}

TEST_CASE("encryption: an encrypted history file is read for ever") {
  KeyStory story(fixture_key());
  story.put("key", "value");
  const std::string name = story.engine().closed_history(true)->files.back().name();
  const std::string path = kept_file("history/v1-encrypted/closed.log",
                                     *read_whole_file(story.disk, "db/history/" + name, 10'000));
  Result<HistoryReader> reader = HistoryReader::open(posix_file_system(), path);
  REQUIRE_OK(reader.status());
  CHECK(reader->key() == fixture_key());
  const auto stored = reader->next_page();
  REQUIRE_OK(stored.status());
  ChangeHistory::Page page;
  decode_changes(*stored, page);
  REQUIRE(page.changes.size() == 1);
  CHECK(page.changes[0].key == "key");
  CHECK(page.changes[0].value == "value");
}

}  // namespace
}  // namespace kvhost::engine::testing
