// Turning encryption on, rotating the key and turning it off, on a healthy disk.
#include <algorithm>
#include <atomic>

#include "encryption/cipher.hpp"
#include "key_story.hpp"
#include "kvhost/engine/backup.hpp"
#include "kvhost/engine/verify.hpp"

namespace kvhost::engine::testing {
namespace {

using Catch::Contains;

std::string stored_id(KeyId key) {
  std::string bytes;
  append_fixed64(bytes, key);
  return bytes;
}

void make_copies(KeyStory& story) {
  REQUIRE_OK(story.disk.create_directories("copies"));
  REQUIRE_OK(story.engine().checkpoint("copies/checkpoint"));
  REQUIRE_OK(create_backup(story.disk, "copies/checkpoint", "copies", "backup", 1).status());
}

Options replica_options() {
  Options options = searchable_options();
  options.wal_sync = WalSync::kOff;
  return options;
}

void apply_logged(Story& story, uint64_t index, KeyId logged_key, uint64_t incarnation = 1) {
  WriteBatch batch;
  batch.put(0, "secret-key", "secret-value");
  const OrderedBatch ordered{1000, batch.bytes(), logged_key};
  REQUIRE_OK(story.engine().apply({"raft", incarnation, 1, index}, {&ordered, 1}).status());
}

TEST_CASE("encryption: a database that never had a key writes only the old formats") {
  KeyStory story(kPlaintext);
  story.fill();
  story.reopen();
  story.fill();
  const Files files = files_in(story.disk, "db");
  // The other tests rely on this search.
  CHECK_THAT(containing(files, kSecret), Contains("tables/") && Contains("wal/0") &&
                                             Contains("wal/spare-") && Contains("MANIFEST-") &&
                                             Contains("history/"));
  CHECK_FALSE(story.engine().encryption().was_ever_used());
  make_copies(story);
  story.shut();
  std::set<std::string> formats;
  for (const char* const directory : {"db", "copies"}) {
    for (const auto& [path, bytes] : files_in(story.disk, directory)) {
      const auto header = read_file_header(story.disk, path).value_or(std::nullopt);
      if (header) formats.insert(bytes.substr(0, 8) + std::to_string(header->format_version));
    }
  }
  CHECK(formats == std::set<std::string>{"KVHOSTWL1", "KVHTABLE2", "kvhmanif1"});
}

TEST_CASE("encryption: after a change, no file has the old key or plain text") {
  const KeyChange change = GENERATE(from_range(key_changes()));
  Options options = searchable_options();
  options.wal_sync = GENERATE(WalSync::kAlways, WalSync::kNever);
  INFO(change.name);
  KeyStory story(change.from, options);
  story.fill();
  REQUIRE_OK(story.engine().set_key(change.to));
  story.finish_change();
  const auto check_files = [&](const std::string& directory) {
    const Files files = files_in(story.disk, directory);
    CHECK_THAT(having_key(story.disk, directory, change.from), Catch::Equals(""));
    CHECK(containing(files, kSecret).empty() == (change.to != kPlaintext));
    if (change.from == kPlaintext) return;
    // Only a plain MANIFEST shows the id, among its logged keys.
    for (const auto& [path, bytes] : files) {
      if (change.to == kPlaintext && path.find("MANIFEST") != std::string::npos) continue;
      INFO(path);
      CHECK(bytes.find(stored_id(change.from)) == std::string::npos);
    }
  };
  check_files("db");
  story.fill();
  make_copies(story);
  check_files("db");
  check_files("copies");
  story.add(2);
  story.kill();
  story.check_contents();
  CHECK(story.engine().encryption().write_key == change.to);
  CHECK(story.engine().scrub({})->damage.empty());
  check_files("db");
}

TEST_CASE("encryption: a key that a running merge may have is listed until the rewrite ends") {
  KeyStory story(kPlaintext, searchable_options(/*has_history=*/false));
  story.fill();
  story.flush();
  REQUIRE_OK(story.engine().wait_until_idle());
  story.faults.fail("read *.sst nth=1 always EIO");
  REQUIRE_OK(story.engine().set_key(fixture_key()));
  REQUIRE_OK(story.engine().set_key(second_key()));
  CHECK(story.engine().key_usage()->tables.contains(fixture_key()));
  story.faults.heal();
  story.reopen();
  story.wait_for_rewrites(second_key());
  story.check_contents();
}

TEST_CASE("encryption: the history stays readable across changes of the key") {
  KeyStory story(kPlaintext);
  std::map<uint64_t, std::string> values;
  for (const KeyId key : {fixture_key(), second_key(), kPlaintext, fixture_key()}) {
    const std::string value = key_id_text(key) + std::string(100'000, 'v');
    values[story.put("k", value)] = value;
    REQUIRE_OK(story.engine().set_key(key));
  }
  story.crash();
  CHECK(story.engine().key_usage()->history.size() == 3);
  for (const auto& [version, value] : values) {
    ChangeHistory::Page page;
    REQUIRE_OK(story.engine().read_history(version - 1, page));
    CHECK((page.changes.at(0).value == value));
    const auto past = story.engine().snapshot_at(Moment::of_version(version));
    REQUIRE_OK(past.status());
    CHECK((story.get("k", past->get()) == value));
  }
}

TEST_CASE("encryption: an empty encrypted WAL opens") {
  KeyStory story(fixture_key());
  story.crash();
  story.reopen();
  story.kill();
  CHECK_THAT(story.scan(), Catch::Equals(""));
  CHECK(story.engine().key_usage()->wal.contains(fixture_key()));
  story.finish_change();
}

TEST_CASE("encryption: records of every size fit the segments of the WAL") {
  const KeyChange change = GENERATE(from_range(key_changes()));
  Options options = searchable_options(false);
  options.memtable_size = 4 << 20;
  KeyStory story(change.from, options);
  REQUIRE_OK(story.engine().set_key(change.to));
  const auto put = [&](std::size_t size) {
    const std::string key = std::to_string(size);
    story.put(key, story.acknowledged[key] = std::string(size, 'v'));
  };
  for (std::size_t size = 0; size < 40; ++size) put(size);
  for (std::size_t size = 3980; size < 4110; ++size) put(size);
  put(1 << 20);
  story.crash();
  story.check_contents();
}

TEST_CASE("encryption: a rewritten table keeps its age and its level") {
  KeyStory story(kPlaintext, searchable_options(false));
  story.add(20);
  story.compact();
  story.clock.advance_ms(5000);
  story.add(1);
  story.flush();
  REQUIRE_OK(story.engine().wait_until_idle());
  const auto ages = [&] {
    std::vector<std::pair<uint32_t, uint64_t>> all;
    for (const TreeRun& run : story.engine().tree().runs) {
      for (const TreeFile& file : run.files) all.emplace_back(run.level, file.view.created_at_ms);
    }
    return all;
  };
  const auto before = ages();
  REQUIRE(before.size() == 2);
  story.clock.advance_ms(5000);
  REQUIRE_OK(story.engine().set_key(fixture_key()));
  story.finish_change();
  CHECK(ages() == before);
}

TEST_CASE("encryption: a rewrite keeps tombstones and what snapshots see") {
  KeyStory story(kPlaintext, searchable_options(false));
  for (const char* const key : {"a", "b", "c"}) story.put(key, "1");
  story.compact();
  story.put("a", "2");
  auto snapshot = story.engine().snapshot();
  story.erase("a");
  story.erase_range("b", "c");
  REQUIRE_OK(story.engine().set_key(fixture_key()));
  story.finish_change();
  CHECK(story.scan({}, snapshot.get()) == "a=2 b=1 c=1");
  CHECK(story.scan() == "c=1");
}

TEST_CASE("encryption: backups that overlap writes and rotations restore") {
  KeyStory story(fixture_key());
  story.fill();
  REQUIRE_OK(story.disk.create_directories("copies"));
  std::atomic<int> failures{0};
  std::jthread rotations([&](const std::stop_token& stop) {
    WriteBatch batch;
    batch.put(0, "secret-other", "secret");
    for (int i = 0; !stop.stop_requested(); ++i) {
      if (!story.engine().set_key(i % 2 == 0 ? second_key() : fixture_key())) ++failures;
      if (!story.engine().write({}, batch)) ++failures;
      std::this_thread::sleep_for(std::chrono::milliseconds(1));
    }
  });
  for (int i = 0; i < 15; ++i) {
    const std::string name = std::to_string(i);
    story.add(20);
    REQUIRE_OK(story.engine().checkpoint("copies/c" + name));
    REQUIRE_OK(create_incremental_backup(story.disk, "copies/c" + name, "backups", name, 1, [] {
                 return false;
               }).status());
    REQUIRE_OK(restore_backup(story.disk, "backups/" + name, "copies/r" + name).status());
    story.check_contents(*story.open_copy("copies/r" + name));
  }
  rotations.request_stop();
  rotations.join();
  CHECK(failures == 0);
  for (const char* const directory : {"db", "copies", "backups"}) {
    CHECK_THAT(containing(files_in(story.disk, directory), kSecret), Catch::Equals(""));
  }
  story.crash();
  story.check_contents();
}

TEST_CASE("encryption: the last index of each other key in a strategy's log is durable") {
  KeyStory story(kPlaintext, replica_options());
  const auto logged = [&] { return story.engine().encryption().logged_keys; };
  apply_logged(story, 1, kPlaintext);
  CHECK(logged().empty());
  REQUIRE_OK(story.engine().set_key(fixture_key()));
  CHECK(logged() == LoggedKeys{{kPlaintext, 1}});
  apply_logged(story, 2, kPlaintext);
  apply_logged(story, 3, second_key());
  apply_logged(story, 4, fixture_key());
  story.flush();
  story.crash();
  CHECK(logged() == LoggedKeys{{kPlaintext, 2}, {second_key(), 3}});
  REQUIRE_OK(story.engine().set_key(second_key()));
  story.crash();
  const LoggedKeys all = {{kPlaintext, 2}, {second_key(), 3}, {fixture_key(), 4}};
  CHECK(logged() == all);
  REQUIRE_OK(story.engine().checkpoint("copy"));
  CHECK(story.open_copy("copy")->encryption().logged_keys == all);

  SECTION("the indexes of an earlier log do not count in a new one") {
    apply_logged(story, 1, second_key(), 2);
    story.flush();
    story.crash();
    CHECK(logged() == LoggedKeys{{kPlaintext, 0}, {second_key(), 0}, {fixture_key(), 0}});
  }
  SECTION("a new log's first batches count, although no flush has recorded that log") {
    apply_logged(story, 1, fixture_key(), 2);
    story.flush();
    story.crash();
    CHECK(logged() == LoggedKeys{{kPlaintext, 0}, {second_key(), 0}, {fixture_key(), 1}});
  }
  SECTION("a change of the key counts in a log that no flush has recorded") {
    apply_logged(story, 1, second_key(), 2);
    REQUIRE_OK(story.engine().set_key(fixture_key()));
    story.crash();
    CHECK(logged() == LoggedKeys{{kPlaintext, 0}, {second_key(), 1}, {fixture_key(), 0}});
  }
}

TEST_CASE("encryption: a replica's unused WAL loses its plain text") {
  KeyStory story(kPlaintext);
  story.fill();
  story.options() = replica_options();
  story.reopen();
  REQUIRE_OK(story.engine().set_key(fixture_key()));
  story.finish_change();
  CHECK_THAT(containing(files_in(story.disk, "db"), kSecret), Catch::Equals(""));
  story.options() = searchable_options();
  story.crash();
  story.check_contents();
}

TEST_CASE("encryption: batches are wrapped, and never share a part of the key stream") {
  const std::string text(40, '\0');
  std::set<std::string> blocks;
  for (int i = 0; i < 100; ++i) {
    const std::string wrapped = encrypt_batch(fixture_key(), text);
    REQUIRE(wrapped.size() == 25 + text.size());
    REQUIRE(wrapped.substr(0, 9) == "\7" + stored_id(fixture_key()));
    REQUIRE(*decrypt_batch(wrapped) == text);
    for (std::size_t at = 25; at < wrapped.size(); at += 16) blocks.insert(wrapped.substr(at, 8));
  }
  CHECK(blocks.size() == 300);
  std::string foreign = encrypt_batch(fixture_key(), "");
  CHECK(key_of_batch(foreign.substr(0, 24)) == kPlaintext);
  foreign[1] ^= 1;
  CHECK(decrypt_batch(foreign).status().code() == StatusCode::ENCRYPTION_KEY_MISSING);
}

TEST_CASE("encryption: any part of a stream decrypts alone, also where the counter wraps") {
  const Cipher& cipher = *known_cipher(fixture_key());
  Counter start;
  start.fill(0xFF);
  start.back() = 0xFD;
  const std::string zeros(100, '\0');
  std::string whole = zeros;
  cipher.apply(start, 0, zeros, whole.data());
  for (std::size_t at = 0; at < whole.size(); ++at) {
    std::string part = whole.substr(at, 16);
    cipher.apply(start, at, part, part.data());
    REQUIRE(part == zeros.substr(at, 16));
  }
}

}  // namespace
}  // namespace kvhost::engine::testing
