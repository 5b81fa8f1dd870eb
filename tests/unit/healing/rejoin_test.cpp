// How a member moves its files on a disk that loses power.
#include <catch2/catch.hpp>

#include "kvhost/datadir/strategy_record.hpp"
#include "kvhost/engine/state_directory.hpp"
#include "kvhost/healing/rejoin_files.hpp"
#include "support/crash_file_system.hpp"
#include "support/places.hpp"

namespace kvhost::host {
namespace {

std::vector<std::string> old_files() {
  return {"CURRENT", "MANIFEST-000001", "PULSE", "raft/wal/0.wal", "state-000002/tables/1.sst"};
}

void fill_member(engine::FileSystem& files) {
  for (const char* const folder : {"/d/raft/wal", "/d/state-000002/tables"}) {
    REQUIRE(files.create_directories(folder).is_ok());
  }
  for (const char* const folder : {"/", "/d", "/d/raft", "/d/state-000002"}) {
    REQUIRE(files.sync_directory(folder).is_ok());
  }
  for (const std::string& name : old_files()) {
    const std::string path = "/d/" + name;
    const std::size_t slash = path.rfind('/');
    REQUIRE(replace_file(files, path.substr(0, slash), path.substr(slash + 1), name).is_ok());
  }
  REQUIRE(replace_file(files, "/d", "audit.log", "kept").is_ok());
}

}  // namespace

TEST_CASE("a power cut at any call of a replacement loses no old file") {
  for (uint64_t call = 1;; ++call) {
    engine::testing::CrashFileSystem files;
    fill_member(files);
    REQUIRE(begin_rejoin(files, "/d", {"raft", 9, true, "host:1"}).is_ok());
    files.set_crash_after(call, call);
    static_cast<void>(resume_rejoin(files, "/d"));
    const bool has_died = files.is_dead();
    files.crash({call % 2 == 0, call});
    INFO("call " << call);
    const auto marker = resume_rejoin(files, "/d");
    REQUIRE(marker.status().to_string() == Status().to_string());
    CHECK(marker->value_or(RejoinMarker()).address == "host:1");
    for (const std::string& name : old_files()) {
      CHECK(read_small_file(files, "/d/damaged/" + name).value_or("") == name);
      CHECK_FALSE(*files.exists("/d/" + name));
    }
    CHECK(*files.exists("/d/audit.log"));
    CHECK(engine::stored_position(files, *engine::active_state_directory(files, "/d"))->index == 0);
    if (!has_died) break;
  }
}

TEST_CASE("a marker of format 1 is read, and one of a later format moves nothing") {
  engine::testing::CrashFileSystem files;
  fill_member(files);
  REQUIRE(replace_file(files, "/d", kRejoinFile, "kvhost-rejoin 2\n").is_ok());
  CHECK(resume_rejoin(files, "/d").status().code() == StatusCode::FORMAT_UNSUPPORTED);
  CHECK(*files.exists("/d/CURRENT"));
  const auto fixture = read_small_file(engine::posix_file_system(),
                                       kvhost::testing::source_dir() + "/tests/data/pulse/REJOIN");
  REQUIRE(replace_file(files, "/d", kRejoinFile, *fixture).is_ok());
  const RejoinMarker marker = resume_rejoin(files, "/d")->value_or(RejoinMarker());
  CHECK(marker.cluster == 7);
  CHECK(marker.address == "127.0.0.1:10001");
}

TEST_CASE("a member keeps its files if it cannot hold a second copy, or has replaced itself") {
  engine::testing::CrashFileSystem files;
  fill_member(files);
  CHECK(replacement_obstacle(files, "/d", "raft").empty());
  SECTION("space") {
    files.set_capacity(1 << 20);
    CHECK_THAT(replacement_obstacle(files, "/d", "raft"), Catch::Contains("second copy"));
  }
  SECTION("earlier files") {
    REQUIRE(files.create_directories("/d/damaged").is_ok());
    CHECK_THAT(replacement_obstacle(files, "/d", "raft"), Catch::Contains("earlier replacement"));
  }
  SECTION("a seed") {
    REQUIRE(write_seed_marker(files, "/d").is_ok());
    CHECK_THAT(replacement_obstacle(files, "/d", "raft"), Catch::Contains("seed"));
  }
}

}  // namespace kvhost::host
