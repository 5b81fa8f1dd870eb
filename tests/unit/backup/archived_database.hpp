// A database on a simulated disk that records its digest after each write, and an archive of it.
//
// Threads:   one.
#pragma once

#include <array>
#include <catch2/catch.hpp>
#include <random>
#include <string>
#include <vector>

#include "file/file_tree.hpp"
#include "kvhost/engine/archive.hpp"
#include "kvhost/engine/backup.hpp"
#include "kvhost/engine/state_digest.hpp"
#include "support/crash_file_system.hpp"
#include "support/manual_clock.hpp"

namespace kvhost::engine::testing {

template <typename T>
T value_of(Result<T> result) {
  INFO(result.status().to_string());
  REQUIRE(result.has_value());
  return std::move(*result);
}

class ArchivedDatabase {
 public:
  struct State {
    uint64_t version = 0;
    uint64_t time_ms = 0;
    StateDigest digest;
  };

  // Databases with different seeds make different writes with the same versions.
  explicit ArchivedDatabase(unsigned seed = 1) : random_(seed) { start("db"); }

  void start(const std::string& directory) {
    engine.reset();
    engine = open(directory);
    archive.database = engine->identity().id;
  }

  // Each batch has three operations and a time of its own.
  void write(int batches) {
    for (; batches > 0; --batches) {
      clock.advance_ms(10);
      WriteBatch batch;
      batch.put(random_() % 2, key(), std::to_string(random_()));
      batch.put(0, key(), "expires", Expiry::after_ms(3'600'000));
      if (random_() % 4 == 0) {
        const std::string first = key();
        batch.erase_range(0, first, first + "~");
      } else {
        batch.erase(0, key());
      }
      const WriteResult written = value_of(engine->write({}, batch));
      states.push_back({written.version, written.now_ms, digest(*engine)});
    }
  }

  void back_up(const std::string& name) {
    REQUIRE(engine->checkpoint("checkpoint-" + name).is_ok());
    add_backup("checkpoint-" + name, name);
  }
  void add_backup(const std::string& source, const std::string& name) {
    const BackupInfo info = value_of(create_backup(disk, source, "backups", name, clock.wall_ms()));
    archive.backups.push_back({name, value_of(stored_identity(disk, source)).incarnation(),
                               info.last_sequence, info.created_at_ms});
  }

  // Writes, and archives those writes as one file.
  void write_file(int batches) {
    write(batches);
    const ClosedHistory closed = value_of(engine->closed_history(true));
    REQUIRE(disk.create_directories("archive").is_ok());
    const HistoryFile& file = closed.files.back();
    archive.files.push_back({file, "archive/" + file.name()});
    REQUIRE(
        copy_file(disk, closed.directory + "/" + file.name(), archive.files.back().path).is_ok());
    REQUIRE(disk.sync_directory("archive").is_ok());
    REQUIRE(disk.sync_directory(".").is_ok());
  }
  void mark() {
    HistoryFile open = value_of(engine->closed_history(true)).open;
    open.last_ms = clock.wall_ms();
    archive.files.push_back({open, "archive/" + open.name()});
  }

  Result<RestorePoint> restore(FileSystem& files, std::optional<Moment> before,
                               const std::string& directory) {
    KVHOST_TRY_ASSIGN(const RecoveryPlan plan,
                      plan_recovery(files, archive, before, clock.wall_ms()));
    const auto step = [&](const std::string& copy) {
      return roll_forward(files, archive, plan, copy);
    };
    KVHOST_TRY(restore_backup(files, "backups/" + plan.backup.name, directory, step).status());
    return plan.target;
  }

  void check_holds(const std::string& directory, const State& expected) {
    const VerifyReport report = value_of(verify_database(disk, directory));
    CHECK(report.is_whole());
    CHECK(report.last_sequence == expected.version);
    const auto restored = open(directory);
    CHECK(digest(*restored) == expected.digest);
    CHECK(restored->last_sequence() > states.back().version);
  }
  void check_restores(std::optional<Moment> before, const State& expected) {
    INFO("the state of version " << expected.version);
    const RestorePoint point = value_of(restore(disk, before, "restored"));
    CHECK(point.version == expected.version);
    CHECK(point.time_ms == expected.time_ms);
    check_holds("restored", expected);
    REQUIRE(remove_file_tree(disk, "restored").is_ok());
  }
  Status refusal(std::optional<Moment> before) {
    Status status = restore(disk, before, "refused").status();
    CHECK_FALSE(status.is_ok());
    CHECK_FALSE(value_of(disk.exists("refused")));
    CHECK_FALSE(value_of(disk.exists(unfinished_path("refused"))));
    return status;
  }
  std::vector<Damage> damage() {
    VerifyReport report;
    REQUIRE(verify_history(disk, archive, report).is_ok());
    return report.damage;
  }

  std::unique_ptr<Engine> open(const std::string& directory) {
    Options options;
    options.memory = uint64_t{8} << 20;
    options.memtable_size = 64 << 10;
    options.wal_segment_size = 16 << 10;
    options.history_retention = std::chrono::hours(1);
    Environment environment;
    environment.file_system = &disk;
    environment.clock = &clock;
    return value_of(Engine::open(directory, options, environment));
  }

  CrashFileSystem disk;
  ManualClock clock;
  std::unique_ptr<Engine> engine;
  Archive archive;
  std::vector<State> states;

 private:
  std::string key() { return "k" + std::to_string(random_() % 30); }
  static StateDigest digest(Engine& of) {
    constexpr std::array<uint32_t, 2> kSpaces = {0, 1};
    return value_of(digest_state(of, *of.snapshot(), kSpaces, "", std::nullopt, 1));
  }

  std::minstd_rand random_;
};

}  // namespace kvhost::engine::testing
