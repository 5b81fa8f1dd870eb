// The commands that read stored data, without its key, with a wrong key and with the right one.
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

#include <boost/json.hpp>
#include <catch2/catch.hpp>
#include <filesystem>
#include <fstream>
#include <map>
#include <random>
#include <sstream>

#include "kvhost/base64.hpp"
#include "kvhost/engine/archive.hpp"
#include "kvhost/engine/backup.hpp"
#include "kvhost/engine/clock.hpp"
#include "kvhost/engine/encryption.hpp"
#include "kvhost/engine/engine.hpp"
#include "kvhost/engine/identity.hpp"
#include "kvhost/read_file.hpp"
#include "kvhost/testing/temporary_folder.hpp"
#include "run.hpp"
#include "unit/transport_tcp/tcp_server.hpp"

namespace kvhost::testing {
namespace {

using Words = std::vector<std::string>;

// A process cannot forget a key, so each test has keys of its own.
struct FreshKey {
  FreshKey() {
    std::random_device random;
    for (char& byte : bytes) byte = static_cast<char>(random());
    id = engine::key_id_text(engine::id_of_key(bytes).value());
  }
  std::string bytes = std::string(32, '\0');
  std::string id;
};

// The data directory `data`, and the directory `place` as the service backup fills it: the backup
// `early`, which has the key `first`, and a history that continues it with the key `second`.
class EncryptedFiles : public TemporaryFolder {
 public:
  struct Outcome {
    int code = 0;
    std::string out;
    std::string err;
  };

  // With `late_backup`, the backup `late` has the last write, and the history lacks it.
  EncryptedFiles(const FreshKey& first, const FreshKey& second, bool late_backup = false) {
    // The child writes the files, so that this process does not get the keys.
    const pid_t child = ::fork();
    REQUIRE(child >= 0);
    if (child == 0) {
      ::alarm(60);
      const Status made = fill(first, second, late_backup);
      if (!made) std::ofstream(at("failure")) << made.to_string();
      ::_exit(made ? 0 : 1);
    }
    int status = 0;
    REQUIRE(::waitpid(child, &status, 0) == child);
    INFO(read_file(at("failure"), 1 << 20).value_or(""));
    REQUIRE(status == 0);
  }

  std::string at(const std::string& name) const { return path() + "/" + name; }

  // Returns the option that supplies `keys`.
  Words config(const std::string& name, const std::vector<FreshKey>& keys) const {
    std::ofstream lines(at(name + ".keys"));
    for (const FreshKey& key : keys) lines << encode_base64(key.bytes) << '\n';
    std::filesystem::permissions(at(name + ".keys"), std::filesystem::perms::owner_read);
    std::ofstream(at(name + ".toml"))
        << "[node]\ndata_dir = \"" << at("data") << "\"\n[encryption]\nplugin = \"key-file\"\n"
        << "options.path = \"" << at(name + ".keys") << "\"\n";
    return {"--config", at(name + ".toml")};
  }

  // The last file of `folder` whose name contains `part`.
  std::string file_in(const std::string& folder, const std::string& part) const {
    std::string last;
    for (const auto& entry : std::filesystem::directory_iterator(at(folder))) {
      if (entry.path().filename().string().find(part) == std::string::npos) continue;
      last = std::max(last, entry.path().string());
    }
    return last;
  }

  static Outcome run(Words command, const Words& options = {}) {
    command.insert(command.end(), options.begin(), options.end());
    std::istringstream in;
    std::ostringstream out;
    std::ostringstream err;
    kvctl::Streams streams{in, out, err, {}};
    const int code = kvctl::run(command, streams);
    return {code, out.str(), err.str()};
  }

  static std::string check_succeeds(const Words& command, const Words& options = {}) {
    const Outcome ran = run(command, options);
    CAPTURE(command, ran.out, ran.err);
    CHECK(ran.code == 0);
    return ran.out;
  }

  void check_misses(const FreshKey& key, const Words& command, const Words& options = {}) const {
    const auto before = contents();
    const Outcome ran = run(command, options);
    CAPTURE(command, options, ran.out, ran.err);
    CHECK(ran.code == 1);
    CHECK_THAT(ran.err, Catch::Contains("encryption-key-missing") && Catch::Contains(key.id));
    CHECK_THAT(ran.err, Catch::Contains(options.empty() ? "Pass --config" : options.back()));
    CHECK_THAT(ran.out + ran.err, !Catch::Contains("corrupt") && !Catch::Contains("kvctl repair"));
    CHECK(contents() == before);
  }

 private:
  std::map<std::string, std::size_t> contents() const {
    std::map<std::string, std::size_t> hashes;
    for (const auto& entry : std::filesystem::recursive_directory_iterator(path())) {
      hashes[entry.path()] = std::hash<std::string>()(
          entry.is_directory() ? "" : read_file(entry.path(), 1 << 26).value());
    }
    return hashes;
  }

  Status fill(const FreshKey& first, const FreshKey& second, bool late_backup) const {
    engine::Options options;
    options.wal_segment_size = 64 << 10;
    options.history_retention = std::chrono::hours(1);
    KVHOST_TRY_ASSIGN(const auto database, engine::Engine::open(at("data"), options, {}));
    const auto write = [&](const FreshKey& key, const std::string& name) -> Status {
      KVHOST_TRY_ASSIGN(const engine::KeyId id, engine::add_key(key.bytes));
      KVHOST_TRY(database->set_key(id));
      engine::WriteBatch batch;
      batch.put(0, name, "secret");
      return database->write({}, batch).status();
    };
    const auto back_up = [&](const std::string& name) -> Status {
      KVHOST_TRY(database->checkpoint(at("checkpoint-" + name)));
      return engine::create_backup(engine::posix_file_system(), at("checkpoint-" + name),
                                   at("place"), name, engine::system_clock().wall_ms())
          .status();
    };
    KVHOST_TRY(write(first, "apple"));
    KVHOST_TRY(back_up("early"));
    KVHOST_TRY(write(second, "pear"));
    KVHOST_TRY_ASSIGN(const engine::ClosedHistory history, database->closed_history(true));
    const std::filesystem::path archive =
        at("place/.history/" + engine::identity_text(database->identity().id) + "/node1");
    std::filesystem::create_directories(archive);
    for (const engine::HistoryFile& file : history.files) {
      if (file.is_empty()) continue;
      std::filesystem::copy_file(history.directory + "/" + file.name(), archive / file.name());
    }
    if (late_backup) {
      KVHOST_TRY(write(second, "plum"));
      KVHOST_TRY(back_up("late"));
    }
    return database->close();
  }
};

}  // namespace

TEST_CASE("kvctl keys: each offline command needs the key, and changes nothing without it") {
  const FreshKey key;
  const EncryptedFiles files(key, key);
  const std::vector<Words> commands = {
      {"inspect", "sst", files.file_in("data/tables", ".sst"), "--records"},
      {"inspect", "wal", files.file_in("data/wal", ".log")},
      {"inspect", "manifest", files.file_in("data", "MANIFEST-")},
      {"verify", files.at("data")},
      {"verify", files.at("checkpoint-early")},
      {"backup", "create", files.at("new/copies"), "--from", files.at("data")},
      {"backup", "verify", files.at("place/early")},
      {"backup", "verify", files.at("place")},
      {"backup", "restore", files.at("place/early"), files.at("new/one")},
      {"backup", "restore", files.at("place/early"), files.at("new/two"), "--bump-version", "9"},
      {"backup", "restore", files.at("place"), files.at("new/latest"), "--latest"},
      {"backup", "restore", files.at("place"), files.at("new/before"), "--before", "2"},
      {"cluster", "restore", files.at("place/early"), files.at("new/seed")},
      {"compaction", "compare", "leveled", "--backup", files.at("place"), "--dir", files.path()},
      {"repair", files.at("checkpoint-early")},
      {"repair", files.at("data")},
      {"repair", files.at("data"), "--in-place"},
      {"clock", "rewind", files.at("data")}};
  const Words wrong = files.config("wrong", {FreshKey()});
  for (const Words& command : commands) {
    files.check_misses(key, command);
    files.check_misses(key, command, wrong);
  }
  const Words right = files.config("right", {FreshKey(), key});
  for (const Words& command : commands) files.check_succeeds(command, right);
  rlimit core{1, 1};
  REQUIRE(::getrlimit(RLIMIT_CORE, &core) == 0);
  CHECK(core.rlim_max == 0);
  for (const auto& entry : std::filesystem::recursive_directory_iterator(files.path())) {
    if (entry.is_directory()) continue;
    INFO(entry.path());
    CHECK(read_file(entry.path(), 1 << 26).value().find("secret") == std::string::npos);
  }
}

TEST_CASE("kvctl keys: a member's directory stays as it is without the key") {
  const FreshKey key;
  const EncryptedFiles files(key, key);
  std::ofstream(files.at("data/STRATEGY")) << "kvhost-strategy 1\npaxos open\n";
  files.check_misses(key, {"cluster", "recover", files.at("data")});
  files.check_misses(key, {"repair", files.at("data"), "--in-place"});
  files.check_misses(key, {"verify", files.at("data")});
}

TEST_CASE("kvctl keys: a history with a later key is neither skipped nor corrupt") {
  const FreshKey first;
  const FreshKey second;
  const EncryptedFiles files(first, second);
  const Words restore = {"backup", "restore", files.at("place"), files.at("new"), "--latest"};
  const Words verify = {"backup", "verify", files.at("place")};
  const Words old = files.config("old", {first});
  files.check_misses(second, restore, old);
  files.check_misses(second, verify, old);
  files.check_succeeds({"backup", "verify", files.at("place/early")}, old);
  const Words both = files.config("both", {second, first});
  files.check_succeeds(verify, both);
  CHECK_THAT(files.check_succeeds(restore, both), Catch::Contains("restored_version: 2"));
}

TEST_CASE("kvctl keys: --latest does not pass over a newer backup whose key is missing") {
  const FreshKey first;
  const FreshKey second;
  const EncryptedFiles files(first, second, /*late_backup=*/true);
  std::filesystem::remove(files.file_in(
      std::filesystem::relative(files.file_in("place/.history", ""), files.path()) / "node1", ""));
  files.check_misses(second, {"backup", "restore", files.at("place"), files.at("new"), "--latest"},
                     files.config("old", {first}));
}

TEST_CASE("kvctl keys: inspect prints the header without the key") {
  const FreshKey key;
  const EncryptedFiles files(key, key);
  const Words inspect = {"inspect", "sst", files.file_in("data/tables", ".sst"), "--records"};
  CHECK(files.run(inspect).out == "format_version: 3\nkey_id: " + key.id + "\n");
  CHECK_THAT(files.check_succeeds(inspect, files.config("right", {key})),
             Catch::Contains("key_id: " + key.id) && Catch::Contains("secret"));
}

TEST_CASE("kvctl keys: backup list shows the key ids without the keys") {
  const FreshKey key;
  const EncryptedFiles files(key, key);
  const Words list = {"backup", "list", files.at("place")};
  const auto listed = boost::json::parse(files.check_succeeds(list, {"--output", "json"}));
  CHECK(listed.at(0).at("keys") == boost::json::array{key.id});
  CHECK_FALSE(listed.at(0).as_object().contains("problem"));
  const auto without = files.run(list);
  CHECK_THAT(without.out, Catch::Contains("KEYS") && Catch::Contains(key.id));
  CHECK_THAT(without.err, Catch::Contains("Pass --config"));
  const auto with = files.run(list, files.config("right", {key}));
  CHECK_THAT(with.out, Catch::Contains("is restorable from") && Catch::Contains(key.id));
  CHECK(with.err.empty());
}

TEST_CASE("kvctl keys: encryption status finds the keys of a directory's backups and history") {
  const FreshKey first;
  const FreshKey second;
  const EncryptedFiles files(first, second);
  TcpServer server;
  server.store.sections["status"] =
      R"({"node":{"id":"node1"},"engine":{},"replication":{"strategy":"none"}})";
  const std::string out = files.check_succeeds(
      {"encryption", "status", "--endpoint", server.endpoint(), "--backups", files.at("place")});
  const std::string unused = ": no member needs it any more\n  needed for ";
  CHECK_THAT(out, Catch::Contains(first.id + unused + "these backups in " + files.at("place") +
                                  ": early\n"));
  CHECK_THAT(out, Catch::Contains(second.id + unused + "history files in " + files.at("place")));
}

}  // namespace kvhost::testing
