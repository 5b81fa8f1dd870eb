// Listing backups while a service writes and prunes them.
#include "kvhost/engine/backup.hpp"
#include "support/damaged_database.hpp"
#include "support/intercepting_file_system.hpp"

namespace kvhost::engine::testing {

TEST_CASE("backup: a list that misses a pruned backup has its successor") {
  struct Rotation final : FileInterceptor {
    FileVerdict on_call(const FileCall& call) override {
      if (call.kind == kind && call.path == "backups/old/BACKUP") {
        REQUIRE(create_backup(database.disk, "db", "backups", "new", 2).has_value());
        REQUIRE(database.disk.rename("backups/old", "backups/.pruned").is_ok());
      }
      return {};
    }
    DamagedDatabase database;
    std::string kind;
  } rotation;
  rotation.kind = GENERATE("exists", "open");
  REQUIRE(create_backup(rotation.database.disk, "db", "backups", "old", 1).has_value());
  InterceptingFileSystem files(rotation.database.disk, rotation);
  const auto listed = list_backups(files, "backups");
  REQUIRE(listed.has_value());
  REQUIRE(listed->size() == 1);
  CHECK(listed->front().name == "new");
  CHECK(listed->front().status.is_ok());
}

}  // namespace kvhost::engine::testing
