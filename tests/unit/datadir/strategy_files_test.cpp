// What goes when another strategy takes over, and what must not.
#include <catch2/catch.hpp>
#include <filesystem>

#include "kvhost/datadir/strategy_record.hpp"
#include "support/temporary_directory.hpp"

namespace fs = std::filesystem;

TEST_CASE("a strategy's own folder goes, the engine's never do") {
  const kvhost::engine::testing::TemporaryDirectory outside;
  const fs::path data = fs::path(outside.path()) / "data";
  for (const char* const name : {"journals", "raft", "tables", "wal", "state-2"}) {
    fs::create_directories(data / name);
  }
  for (const char* const name : {"raft", "tables", "wal", "state-2", "..", ".", ""}) {
    CHECK(kvhost::host::remove_strategy_files(kvhost::engine::posix_file_system(), data.string(),
                                              name)
              .is_ok());
  }
  CHECK_FALSE(fs::exists(data / "journals"));
  CHECK_FALSE(fs::exists(data / "raft"));
  for (const char* const name : {"tables", "wal", "state-2"}) CHECK(fs::exists(data / name));
}
