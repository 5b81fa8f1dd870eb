// Missing keys, and the repair of encrypted files.
#include "base/hash.hpp"
#include "key_story.hpp"
#include "kvhost/engine/backup.hpp"
#include "kvhost/engine/repair.hpp"
#include "kvhost/engine/verify.hpp"
#include "log/log_format.hpp"
#include "sstable/table_frame.hpp"
#include "unit/backup/archived_database.hpp"
#include "verify/manifest_rewrite.hpp"
#include "version/manifest_format.hpp"

namespace kvhost::engine::testing {
namespace {

KeyId absent_key() { return *id_of_key(std::string(32, '?')); }

// Returns the last path that begins with `prefix`.
std::string last_file(FileSystem& disk, const std::string& prefix) {
  std::string last;
  for (const auto& [path, bytes] : files_in(disk, prefix.substr(0, prefix.rfind('/')))) {
    if (path.starts_with(prefix)) last = path;
  }
  REQUIRE_FALSE(last.empty());
  return last;
}

// A process cannot forget a key, so this gives the file the id of a key that was never added.
void name_absent_key(FileSystem& disk, const std::string& path) {
  std::string bytes = *read_whole_file(disk, path, UINT32_MAX);
  std::string header;
  if (const auto table = intact_table_header(bytes)) {
    header = encode_table_header(table->identity, table->version, absent_key());
    const std::size_t at = bytes.size() - kTableFooterBytes;
    TableFooter footer = *TableFooter::decode(bytes.substr(at), bytes.size(), path);
    footer.key = absent_key();
    bytes.replace(at, kTableFooterBytes, footer.encode());
  } else if (auto segment = decode_segment_header(bytes.substr(0, kSegmentHeaderSize))) {
    segment->key = absent_key();
    header = encode_segment_header(*segment);
  } else {
    header = encode_manifest_header(decode_manifest_header(bytes, path)->number, absent_key());
  }
  bytes.replace(0, header.size(), header);
  const std::size_t slash = path.rfind('/');
  REQUIRE_OK(write_file_atomically(disk, path.substr(0, slash), path.substr(slash + 1), bytes));
}

void check_is_missing(const Status& status, const std::string& path) {
  INFO(status.to_string());
  CHECK(status.code() == StatusCode::ENCRYPTION_KEY_MISSING);
  CHECK(status.detail(KVH_DETAIL_KEY_ID).value_or("") == key_id_text(absent_key()));
  CHECK(status.detail(KVH_DETAIL_PATH).value_or("").ends_with(path));
}

void fill_and_kill(KeyStory& story) {
  story.fill();
  REQUIRE_OK(story.engine().closed_history(true).status());
  story.add(1);
  story.flush();
  story.add(3);
  REQUIRE_OK(story.engine().wait_until_idle());
  story.halt();
  story.disk.kill_process();
}

TEST_CASE("encryption: a missing key changes no file, and is not corruption") {
  const std::string prefix =
      GENERATE("db/MANIFEST-", "db/tables/", "db/wal/0", "db/history/open", "db/history/closed");
  INFO(prefix);
  KeyStory story(fixture_key());
  fill_and_kill(story);
  const std::string path = prefix == "db/history/closed"
                               ? files_in(story.disk, "db/history").begin()->first
                               : last_file(story.disk, prefix);
  name_absent_key(story.disk, path);
  if (prefix == "db/tables/") {
    REQUIRE_OK(rewrite_manifest(story.disk, "db", [&](VersionEdit& edit) {
      for (AddedFile& file : edit.added_files) {
        if (path.ends_with("0" + std::to_string(file.metadata.number) + ".sst")) {
          file.metadata.key = absent_key();
        }
      }
      edit.history_floor.reset();
    }));
  }
  const Files before = files_in(story.disk, "db");
  check_is_missing(story.try_open().status(), path);
  CHECK(stored_key_usage(story.disk, "db")->keys() == Keys{fixture_key(), absent_key()});
  // The offline tools do not read the history.
  if (!prefix.starts_with("db/history/")) {
    const uint64_t calls = story.disk.calls();
    check_is_missing(verify_database(story.disk, "db").status(), path);
    check_is_missing(repair_database(story.disk, "db", "repaired").status(), path);
    CHECK(story.disk.calls() == calls);
    CHECK(create_backup(story.disk, "db", "backups", "b", 1).status().code() ==
          StatusCode::ENCRYPTION_KEY_MISSING);
    CHECK(files_in(story.disk, "backups").empty());
  }
  CHECK((files_in(story.disk, "db") == before));
}

TEST_CASE("encryption: a backup whose key is missing can be received, but not restored") {
  const std::string prefix = GENERATE("MANIFEST-", "tables/", "wal/0");
  INFO(prefix);
  KeyStory story(fixture_key());
  fill_and_kill(story);
  Result<BackupInfo> info = create_backup(story.disk, "db", "sent", "b", 1);
  REQUIRE_OK(info.status());
  const std::string path = last_file(story.disk, "sent/b/" + prefix);
  name_absent_key(story.disk, path);
  const Files sent = files_in(story.disk, "sent");
  for (BackupFile& file : info->files) file.checksum = checksum64(sent.at("sent/b/" + file.name));
  const BackupFetch fetch = [&](const std::string& directory) -> Status {
    for (const BackupFile& file : info->files) {
      KVHOST_TRY(story.disk.link("sent/b/" + file.name, directory + "/" + file.name));
    }
    return {};
  };
  REQUIRE_OK(receive_backup(story.disk, *info, fetch, "kept"));

  const Files before = files_in(story.disk, "kept");
  const std::string name = path.substr(std::string_view("sent/b").size());
  REQUIRE_OK(story.disk.create_directories("to"));
  check_is_missing(verify_backup(story.disk, "kept/b").status(), name);
  check_is_missing(restore_backup(story.disk, "kept/b", "to/db").status(), name);
  check_is_missing(restore_received_backup(story.disk, *info, fetch, "to/db"), name);
  CHECK(story.disk.list("to")->empty());
  CHECK((files_in(story.disk, "kept") == before));
}

TEST_CASE("encryption: a point-in-time restore needs the keys from its backup on") {
  ArchivedDatabase database;
  REQUIRE_OK(database.engine->set_key(fixture_key()));
  database.back_up("first");
  database.write_file(5);
  REQUIRE_OK(database.engine->set_key(second_key()));
  database.write_file(5);
  const auto restore = [&] { return database.restore(database.disk, {}, "restored").status(); };

  SECTION("all keys are present") {
    REQUIRE_OK(restore());
    database.check_holds("restored", database.states.back());
    CHECK_FALSE(stored_key_usage(database.disk, "restored")->keys().contains(kPlaintext));
  }
  SECTION("a key of the history is missing") {
    const std::string path = database.archive.files.at(GENERATE(0, 1)).path;
    name_absent_key(database.disk, path);
    check_is_missing(restore(), path);
    CHECK_FALSE(*database.disk.exists("restored"));
    VerifyReport report;
    check_is_missing(verify_history(database.disk, database.archive, report), path);
    CHECK(report.is_whole());
  }
  SECTION("the missing key precedes the backup") {
    database.back_up("second");
    database.write_file(5);
    name_absent_key(database.disk, database.archive.files.at(0).path);
    name_absent_key(database.disk, database.archive.files.at(1).path);
    REQUIRE_OK(restore());
    database.check_holds("restored", database.states.back());
  }
}

TEST_CASE("encryption: a scrub does not call a table with a missing key corrupt") {
  KeyStory story(fixture_key());
  story.add(1);
  story.flush();
  const std::string path = last_file(story.disk, "db/tables/");
  name_absent_key(story.disk, path);
  check_is_missing(story.engine().scrub({}).status(), path);
  CHECK(story.engine().statistics().scrub_damaged_tables == 0);
}

TEST_CASE("encryption: a key that was not added cannot become the write key") {
  KeyStory story(fixture_key());
  CHECK(story.engine().set_key(absent_key()).code() == StatusCode::ENCRYPTION_KEY_MISSING);
  CHECK(story.engine().encryption().write_key == fixture_key());
  CHECK(add_key("short").status().code() == StatusCode::INVALID_ARGUMENT);
}

TEST_CASE("encryption: a flipped bit in a key id is corruption, not a missing key") {
  const auto [prefix, offset] = GENERATE(
      table<std::string, uint64_t>({{"db/MANIFEST-", 39}, {"db/tables/", 32}, {"db/wal/0", 80}}));
  KeyStory story(fixture_key());
  fill_and_kill(story);
  const std::string path = last_file(story.disk, prefix);
  story.disk.flip_bits(path, offset, 1);
  const auto report = verify_database(story.disk, "db");
  REQUIRE_OK(report.status());
  CHECK_FALSE(report->is_whole());
}

TEST_CASE("encryption: repair saves the intact blocks of a table, and keeps the key") {
  const std::string place = GENERATE("header", "block", "footer", "end", "nothing");
  const bool has_manifest = GENERATE(true, false);
  INFO(place << (has_manifest ? ", with" : ", without") << " a MANIFEST");
  KeyStory story(fixture_key());
  fill_and_kill(story);
  const std::string path = files_in(story.disk, "db/tables").begin()->first;
  const uint64_t size = *story.disk.file_size(path);
  if (place == "header") story.disk.flip_bits(path, 33, 1);
  if (place == "block") story.disk.flip_bits(path, 100, 1);
  if (place == "footer") story.disk.flip_bits(path, size - 26, 1);
  if (place == "end") REQUIRE_OK(story.disk.truncate(path, size - 140));
  if (!has_manifest) REQUIRE_OK(story.disk.remove(last_file(story.disk, "db/MANIFEST-")));

  RepairOptions options;
  options.clock = &story.clock;
  const auto report = repair_database(story.disk, "db", "repaired", options);
  REQUIRE_OK(report.status());
  CHECK(report->tables_lost == 0);
  CHECK(report->tables_salvaged == (place == "nothing" ? 0 : 1));
  CHECK(stored_key_usage(story.disk, "repaired")->keys() == Keys{fixture_key()});
  CHECK_THAT(containing(files_in(story.disk, "repaired"), kSecret), Catch::Equals(""));
  const auto engine = story.open_copy("repaired");
  CHECK(engine->encryption().write_key == fixture_key());
  if (place == "block") {
    CHECK_FALSE(engine->get({}, 0, "secret-key-1000")->found());
    story.acknowledged.erase("secret-key-1000");
    story.acknowledged.erase("secret-key-1001");
  }
  story.check_contents(*engine);
}

TEST_CASE("encryption: without a MANIFEST, repair writes with the key of its newest input") {
  KeyStory story(kPlaintext, searchable_options(false));
  story.fill();
  REQUIRE_OK(story.engine().checkpoint("old"));
  REQUIRE_OK(story.engine().set_key(fixture_key()));
  story.finish_change();
  REQUIRE_OK(story.engine().checkpoint("mixed"));
  const std::string plain = last_file(story.disk, "old/tables/");
  REQUIRE_OK(story.disk.link(plain, "mixed" + plain.substr(3)));
  REQUIRE_OK(story.disk.remove(last_file(story.disk, "mixed/MANIFEST-")));
  REQUIRE_OK(repair_database(story.disk, "mixed", "repaired").status());
  CHECK(stored_key_usage(story.disk, "repaired")->keys() == Keys{fixture_key()});
  story.check_contents(*story.open_copy("repaired"));
}

}  // namespace
}  // namespace kvhost::engine::testing
