// Backups whose files the caller fetches, as kvctl does from a node or a remote.
#include "kvhost/engine/backup.hpp"
#include "support/damaged_database.hpp"

namespace kvhost::engine::testing {
namespace {

// Copies the files of "db" without syncing them, as a download does.
BackupFetch fetch_unsynced(FileSystem& disk, const BackupInfo& info) {
  return [&disk, info](const std::string& directory) -> Status {
    for (const BackupFile& file : info.files) {
      KVHOST_TRY_ASSIGN(const auto from, disk.open_for_reading("db/" + file.name));
      std::string bytes(file.bytes, '\0');
      KVHOST_TRY(from->read_at(0, bytes).status());
      KVHOST_TRY_ASSIGN(const auto to, disk.create(directory + "/" + file.name));
      KVHOST_TRY(to->append(bytes));
      KVHOST_TRY(to->close());
    }
    return {};
  };
}

TEST_CASE("backup: fetched files are durable when they get their name") {
  DamagedDatabase database;
  const BackupInfo info = describe_backup(database.disk, "db", "monday", 1).value();
  const BackupFetch fetch = fetch_unsynced(database.disk, info);
  REQUIRE(receive_backup(database.disk, info, fetch, "backups").is_ok());
  REQUIRE(restore_received_backup(database.disk, info, fetch, "restored").is_ok());
  database.disk.crash({true, GENERATE(1u, 2u, 3u)});
  CHECK(verify_backup(database.disk, "backups/monday").value().is_whole());
  CHECK(database.contents_of("restored") == database.contents());
}

TEST_CASE("backup: fetched files that contradict their list are refused") {
  DamagedDatabase database;
  BackupInfo info = describe_backup(database.disk, "db", "monday", 1).value();
  BackupFetch fetch = fetch_unsynced(database.disk, info);
  SECTION("a changed byte") {
    database.disk.flip_bits("db/" + info.files.front().name, 100, 1);
    CHECK(describe_backup(database.disk, "db", "b", 1).status().code() == StatusCode::CORRUPTION);
  }
  SECTION("a missing file") {
    fetch = [](const std::string&) { return Status(); };
  }
  SECTION("a name that leads out") {
    info.files.front().name = "../table";
    fetch = [](const std::string&) { return Status(StatusCode::INTERNAL, "fetched"); };
  }
  CHECK(receive_backup(database.disk, info, fetch, "backups").code() == StatusCode::CORRUPTION);
  CHECK(restore_received_backup(database.disk, info, fetch, "restored").code() ==
        StatusCode::CORRUPTION);
  CHECK(database.disk.list("backups").value().empty());
  CHECK_FALSE(database.disk.exists("restored").value());
}

}  // namespace
}  // namespace kvhost::engine::testing
