// Point-in-time recovery: the restored digest equals the one that was recorded at that version.
#include <algorithm>

#include "archived_database.hpp"
#include "support/fault_file_system.hpp"

namespace kvhost::engine::testing {
namespace {

Moment at_version(uint64_t version) { return Moment::of_version(version); }
Moment at_time(uint64_t time_ms) { return Moment::of_time(time_ms); }

// The backup is at states[2], and the files end at states[4], [9] and [14].
void write_three_files(ArchivedDatabase& database) {
  database.write(3);
  database.back_up("first");
  database.write_file(2);
  database.write_file(5);
  database.write_file(5);
}

// Adds one file with the states 3 to 14, from a member that starts with the first backup.
void add_member(ArchivedDatabase& database, unsigned seed) {
  ArchivedDatabase member(seed);
  member.write(3);
  REQUIRE(member.disk.create_directories("copy/tables").is_ok());
  const auto copy = [](FileSystem& from, const std::string& path, FileSystem& to,
                       const std::string& new_path) {
    std::string bytes(value_of(from.file_size(path)), '\0');
    REQUIRE(value_of(from.open_for_reading(path))->read_at(0, bytes).has_value());
    REQUIRE(value_of(to.create(new_path))->append(bytes).is_ok());
  };
  const BackupInfo first = value_of(list_backups(database.disk, "backups")).front().info;
  for (const BackupFile& file : first.files) {
    copy(database.disk, "backups/first/" + file.name, member.disk, "copy/" + file.name);
  }
  member.start("copy");
  member.write_file(12);
  ArchivedFile file = member.archive.files.back();
  copy(member.disk, file.path, database.disk, "other.log");
  file.path = "other.log";
  database.archive.files.push_back(file);
}

TEST_CASE("point in time: every version and every time gives the state before it") {
  ArchivedDatabase database;
  write_three_files(database);
  database.write(2);
  database.back_up("second");
  database.write_file(3);
  const auto states = database.states;
  for (std::size_t i = 3; i < states.size(); ++i) {
    database.check_restores(at_version(states[i].version - i % 3), states[i - 1]);
    database.check_restores(at_time(states[i].time_ms - i % 2 * 9), states[i - 1]);
  }
  database.check_restores(at_version(states.back().version + 1), states.back());
  database.check_restores(std::nullopt, states.back());
  const auto base = [&](uint64_t version) {
    return value_of(plan_recovery(database.disk, database.archive, at_version(version), 0))
        .backup.name;
  };
  CHECK(base(states[16].version) == "first");
  CHECK(base(states[16].version + 1) == "second");
  CHECK(database.damage().empty());
}

TEST_CASE("point in time: a target outside the archive is refused, and a mark extends it") {
  ArchivedDatabase database;
  write_three_files(database);
  const auto& states = database.states;
  database.clock.advance_ms(1000);
  const uint64_t now_ms = database.clock.wall_ms();
  CHECK(database.refusal(at_version(0)).reason() == kBeforeArchive);
  CHECK(database.refusal(at_version(states[2].version)).reason() == kBeforeArchive);
  CHECK(database.refusal(at_time(states[2].time_ms)).reason() == kBeforeArchive);
  CHECK(database.refusal(at_version(states.back().version + 2)).reason() == kBeyondArchive);
  CHECK(database.refusal(at_version(UINT64_MAX)).reason() == kBeyondArchive);
  CHECK(database.refusal(at_time(now_ms)).reason() == kBeyondArchive);
  CHECK(database.refusal(at_time(now_ms + 1)).reason() == KVH_REASON_FUTURE);
  database.mark();
  database.check_restores(at_time(now_ms), states.back());
  const auto intervals = restorable_intervals(database.archive);
  REQUIRE(intervals.size() == 1);
  CHECK(intervals[0].first_version == states[2].version);
  CHECK(intervals[0].last_version == states.back().version);
  CHECK(intervals[0].last_ms == now_ms);
}

TEST_CASE("point in time: a missing file breaks the chain until the next backup") {
  ArchivedDatabase database;
  write_three_files(database);
  const auto& states = database.states;
  database.archive.files.erase(database.archive.files.begin() + 1);
  CHECK(database.refusal(std::nullopt).reason() == kBrokenChain);
  for (const std::size_t i : {7, 12}) {
    CHECK(database.refusal(at_version(states[i].version)).reason() == kBrokenChain);
    CHECK(database.refusal(at_time(states[i].time_ms)).reason() == kBrokenChain);
  }
  CHECK(database.damage().size() == 1);
  database.check_restores(at_version(states[4].version + 1), states[4]);
  database.back_up("second");
  database.write_file(1);
  database.check_restores(std::nullopt, states.back());
  CHECK(restorable_intervals(database.archive).size() == 2);
}

TEST_CASE("point in time: a flipped byte or a cut is found, and never restored") {
  ArchivedDatabase database;
  write_three_files(database);
  const std::string path = database.archive.files[1].path;
  const uint64_t size = value_of(database.disk.file_size(path));
  const auto check_is_found = [&] {
    CHECK(database.refusal(std::nullopt).code() == StatusCode::CORRUPTION);
    const std::vector<Damage> damage = database.damage();
    REQUIRE(damage.size() == 1);
    CHECK(damage[0].file == path);
  };
  for (uint64_t offset = 0; offset < size; offset += 7) {
    INFO("offset " << offset);
    database.disk.flip_bits(path, offset, 0x10);
    // A record's padding has no meaning.
    if (database.damage().empty()) {
      database.check_restores(std::nullopt, database.states.back());
    } else {
      check_is_found();
    }
    database.disk.flip_bits(path, offset, 0x10);
  }
  for (uint64_t cut = size - 8; cut < size; cut -= 8) {
    INFO("cut at " << cut);
    REQUIRE(database.disk.truncate(path, cut).is_ok());
    check_is_found();
  }
  database.check_restores(at_version(database.states[4].version + 1), database.states[4]);
}

TEST_CASE("point in time: another member's file fills a gap or replaces a corrupt file") {
  ArchivedDatabase database;
  write_three_files(database);
  add_member(database, 1);
  CHECK(database.damage().empty());
  if (GENERATE(false, true)) {
    database.archive.files.erase(database.archive.files.begin() + 1);
  } else {
    REQUIRE(database.disk.truncate(database.archive.files[1].path, 100).is_ok());
    CHECK(database.damage().size() == 1);
  }
  database.check_restores(std::nullopt, database.states.back());
  database.check_restores(at_time(database.states[7].time_ms), database.states[6]);
}

TEST_CASE("point in time: members that disagree are refused") {
  ArchivedDatabase database;
  write_three_files(database);
  add_member(database, 2);
  CHECK(database.refusal(std::nullopt).code() == StatusCode::CORRUPTION);
  CHECK_FALSE(database.damage().empty());
}

TEST_CASE("point in time: a backup matches only the history of its own writes") {
  const unsigned seed = GENERATE(1, 2, 3);
  const std::string form = GENERATE("flushed", "compacted", "stopped");
  ArchivedDatabase database;
  write_three_files(database);
  if (form == "compacted") {
    // The history and the expiring keys end, so that the compaction drops records.
    database.clock.advance_ms(7'200'000);
    database.start("db");
    REQUIRE(database.engine->compact(std::nullopt).is_ok());
  }
  if (form == "stopped") {
    database.engine.reset();
    database.add_backup("db", "second");
  } else {
    database.back_up("second");
  }
  database.archive.files.clear();
  add_member(database, seed);
  const StatusCode expected = seed == 1 ? StatusCode::OK : StatusCode::CORRUPTION;
  CHECK(verify_backup_matches_history(database.disk, database.archive, database.archive.backups[1],
                                      "backups/second")
            .code() == expected);
  CHECK(database.restore(database.disk, std::nullopt, "restored").status().code() == expected);
}

TEST_CASE("point in time: a file of another database is refused") {
  ArchivedDatabase database;
  write_three_files(database);
  ++database.archive.database;
  CHECK(database.damage().size() == 3);
  CHECK(database.refusal(std::nullopt).code() == StatusCode::CORRUPTION);
}

TEST_CASE("point in time: a restore of a restore skips the abandoned writes") {
  ArchivedDatabase database;
  write_three_files(database);
  const auto& states = database.states;
  database.clock.advance_ms(1000);
  const uint64_t down_ms = database.clock.wall_ms();
  value_of(database.restore(database.disk, at_version(states[8].version), "second"));
  database.start("second");
  database.write_file(4);
  value_of(database.restore(database.disk, at_time(states[17].time_ms), "third"));
  database.start("third");
  database.write_file(2);
  const DatabaseIdentity third = database.engine->identity();
  CHECK(third.incarnations.size() == 3);

  database.check_restores(std::nullopt, states[20]);
  database.check_restores(at_version(states[19].version), states[16]);
  database.check_restores(at_version(states[15].version), states[7]);
  // An abandoned state is still there for a target that names it.
  database.check_restores(at_time(states[12].time_ms), states[11]);
  database.check_restores(at_version(states[18].version), states[17]);
  CHECK(database.refusal(at_time(down_ms)).reason() == kBrokenChain);
  CHECK(database.refusal(at_version(states[14].version + 100)).reason() == kBrokenChain);
  CHECK(database.damage().empty());

  value_of(database.restore(database.disk, std::nullopt, "fourth"));
  DatabaseIdentity fourth = value_of(stored_identity(database.disk, "fourth"));
  CHECK(fourth.id == third.id);
  fourth.incarnations.pop_back();
  CHECK(fourth.incarnations == third.incarnations);
}

TEST_CASE("point in time: the backup of a stopped node keeps the writes of its WAL") {
  ArchivedDatabase database;
  database.write_file(5);
  database.engine.reset();
  database.add_backup("db", "stopped");
  database.start("db");
  database.write_file(5);
  database.check_restores(at_version(database.states[8].version), database.states[7]);
}

TEST_CASE("point in time: a restored key and the puts before it can be read") {
  ArchivedDatabase database;
  const auto write = [&](const auto& fill) {
    WriteBatch batch;
    fill(batch);
    value_of(database.engine->write({}, batch));
  };
  write([](WriteBatch& batch) {
    for (const char* key : {"a", "b", "c", "d"}) batch.put(7, key, "old");
  });
  database.back_up("first");
  write([](WriteBatch& batch) {
    batch.put(7, "b", "new");
    batch.erase(7, "c");
    batch.erase_range(7, "d", "e");
  });
  database.write_file(1);
  database.back_up("second");
  database.archive.backups.pop_back();
  value_of(database.restore(database.disk, std::nullopt, "restored"));
  std::string found;
  for (const char* key : {"a", "b", "c", "d", "e"}) {
    found += value_of(read_restored_key(database.disk, "restored", 7, key)).value_or("-");
  }
  CHECK(found == "oldnew---");
  database.add_backup("checkpoint-second", "third");
  const auto plan = value_of(plan_recovery(database.disk, database.archive, std::nullopt, 0));
  CHECK(plan.backup.name == "third");
  found.clear();
  const auto put = [&](std::string_view key, std::string_view value, uint64_t) {
    found.append(key).append(value);
  };
  REQUIRE(read_archived_puts(database.disk, database.archive, plan, 7, put).is_ok());
  CHECK(found == "bnew");
}

TEST_CASE("point in time: a kill or a power cut at every step leaves all or nothing") {
  const bool is_kill = GENERATE(false, true);
  const bool is_there = GENERATE(false, true);
  ArchivedDatabase database;
  write_three_files(database);
  database.engine.reset();
  const Moment before = at_version(database.states[12].version);
  CrashFileSystem& disk = database.disk;
  for (uint64_t call = 1;; ++call) {
    INFO("call " << call);
    const std::string target = "restored" + std::to_string(call);
    if (is_there) REQUIRE(disk.create_directories(target).is_ok());
    REQUIRE(disk.sync_directory(".").is_ok());
    disk.set_crash_after(call, call * 7);
    const bool has_succeeded = database.restore(disk, before, target).has_value();
    const bool has_died = disk.is_dead();
    is_kill ? disk.kill_process() : disk.crash({call % 2 == 0, call});
    if (!value_of(disk.exists(target + "/CURRENT"))) {
      CHECK_FALSE(has_succeeded);
      // The operator empties a directory into which some files have moved.
      if (is_there) REQUIRE(remove_file_tree(disk, target).is_ok());
      value_of(database.restore(disk, before, target));
    }
    database.check_holds(target, database.states[11]);
    if (has_died) continue;
    CHECK(call > 40);
    break;
  }
}

TEST_CASE("point in time: each call may fail once, and a full disk leaves nothing") {
  const std::string fault = GENERATE("ENOSPC", "EIO");
  ArchivedDatabase database;
  write_three_files(database);
  for (int nth = 1;; ++nth) {
    FaultFileSystem faults(database.disk);
    faults.fail("create,append,sync,syncdir,rename,mkdir,read,open * nth=" + std::to_string(nth) +
                " once " + fault);
    const auto restored =
        database.restore(faults, at_time(database.states[12].time_ms), "restored");
    INFO("call " << nth << ": " << restored.status().to_string());
    CHECK_FALSE(value_of(database.disk.exists(unfinished_path("restored"))));
    if (restored || value_of(database.disk.exists("restored"))) {
      database.check_holds("restored", database.states[11]);
      REQUIRE(remove_file_tree(database.disk, "restored").is_ok());
    }
    if (faults.faults() > 0) continue;
    CHECK(restored.has_value());
    CHECK(nth > 40);
    break;
  }
}

}  // namespace
}  // namespace kvhost::engine::testing
