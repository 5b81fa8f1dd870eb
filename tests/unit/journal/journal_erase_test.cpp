// Erasures, judged by a search of every file for the payloads.
#include <catch2/catch.hpp>
#include <chrono>
#include <string>
#include <thread>

#include "file/whole_file.hpp"
#include "journal_world.hpp"
#include "support/fault_file_system.hpp"

namespace kvhost::engine::testing {
namespace {

constexpr uint64_t kOldTerm = 1;
constexpr uint64_t kNewTerm = 2;
constexpr uint64_t kLastOld = 80;

class ErasureWorld : public JournalWorld {
 public:
  // Leaves old entries in live segments, in spares, and behind the records of a recycled segment.
  void write_old_entries() {
    open();
    append(1, 60, kOldTerm, 1000);
    REQUIRE(journal->truncate_before(55).is_ok());
    append(61, 61, kOldTerm, 1000);
    REQUIRE(journal->close().is_ok());
    open();
    append(62, kLastOld, kOldTerm);
    REQUIRE(journal->truncate_before(62).is_ok());
    for (int waits = 0; files_with(kOldTerm).find("spare-") == std::string::npos; ++waits) {
      REQUIRE(waits < 20'000);
      std::this_thread::sleep_for(std::chrono::milliseconds(1));
    }
  }
  // The names of the files that contain a payload of this term.
  std::string files_with(uint64_t term) {
    const std::string directory = "/data/journals/log/";
    const std::string needle = " of term " + std::to_string(term) + " ";
    const auto names = files.list("/data/journals/log").value();
    std::string found;
    for (const std::string& name : names) {
      // The keeper may rename a file meanwhile.
      const auto bytes = read_whole_file(files, directory + name, 1 << 20);
      if (bytes && bytes->find(needle) != std::string::npos) found += name + " ";
    }
    return found;
  }
  // One round of a strategy whose state is durable up to the last entry.
  Result<uint64_t> cut_and_erase(uint64_t index) const {
    KVHOST_TRY(journal->erase_through(index).status());
    KVHOST_TRY(journal->truncate_before(journal->last() + 1));
    return journal->erase_through(index);
  }
  // What the files confirm, according to a journal that cannot change them.
  bool is_confirmed(uint64_t index) {
    JournalOptions read_only = options;
    read_only.is_read_only = true;
    const auto opened = Journal::open(files, "/data/journals/log", read_only, null_logger());
    const auto erased = opened.value()->erase_through(index);
    if (!erased) REQUIRE(erased.error().code() == StatusCode::READ_ONLY);
    return erased.has_value() && *erased >= index;
  }
};

TEST_CASE("erasure: an idle journal loses every trace, and then continues") {
  ErasureWorld world;
  world.write_old_entries();
  const bool is_cut_first = GENERATE(false, true);
  if (is_cut_first) REQUIRE(world.journal->truncate_before(kLastOld + 1).is_ok());
  CHECK_THAT(world.files_with(kOldTerm), Catch::Matchers::Contains("spare-"));
  CHECK(world.cut_and_erase(kLastOld).value() == kLastOld);
  world.crash();
  CHECK(world.files_with(kOldTerm).empty());
  world.open();
  world.append(kLastOld + 1, kLastOld + 1, kNewTerm);
  CHECK(world.held() == "81/2");
}

TEST_CASE("erasure: it waits for the entries that share a segment, and keeps later ones") {
  ErasureWorld world;
  world.write_old_entries();
  world.append(81, 82, kNewTerm);
  CHECK(world.journal->erase_through(kLastOld).value() == 0);
  world.append(83, 84, kNewTerm);
  REQUIRE(world.journal->truncate_before(82).is_ok());
  CHECK(world.journal->erase_through(kLastOld).value() == 0);
  REQUIRE(world.journal->truncate_before(83).is_ok());
  CHECK(world.journal->erase_through(kLastOld).value() == kLastOld);
  CHECK(world.files_with(kOldTerm).empty());
  world.crash();
  world.open();
  CHECK(world.held() == "83/2 84/2");
}

TEST_CASE("erasure: a restart does not repeat it, and segments are recycled again") {
  ErasureWorld world;
  world.write_old_entries();
  REQUIRE(world.cut_and_erase(kLastOld).value() == kLastOld);
  world.append(81, 140, kNewTerm, 1000);
  REQUIRE(world.journal->truncate_before(140).is_ok());
  REQUIRE(world.journal->close().is_ok());
  CHECK_THAT(world.files_with(kNewTerm), Catch::Matchers::Contains("spare-"));
  world.open();
  const uint64_t bytes = world.journal->disk_bytes();
  CHECK(world.journal->erase_through(kLastOld).value() == kLastOld);
  CHECK(world.journal->disk_bytes() == bytes);
  CHECK(world.held() == "140/2");
  // A rotation of the key raises the index.
  CHECK(world.cut_and_erase(140).value() == 140);
  CHECK(world.files_with(kNewTerm).empty());
}

TEST_CASE("erasure: it covers truncated entries, and those that replace them") {
  ErasureWorld world;
  world.write_old_entries();
  REQUIRE(world.journal->truncate_after(70).is_ok());
  CHECK(world.journal->erase_through(75).value() == 0);
  world.append(71, 75, kOldTerm);
  CHECK(world.journal->erase_through(75).value() == 0);
  REQUIRE(world.journal->truncate_after(72).is_ok());
  world.append(73, 75, kOldTerm);
  CHECK(world.cut_and_erase(75).value() == 75);
  CHECK(world.files_with(kOldTerm).empty());
}

TEST_CASE("erasure: without space for a segment, appends continue and a later call completes") {
  ErasureWorld world;
  world.write_old_entries();
  FaultFileSystem faults(world.files);
  REQUIRE(world.try_open(faults).is_ok());
  faults.fail("preallocate * nth=1 always ENOSPC");
  CHECK(world.journal->erase_through(kLastOld).status().code() == StatusCode::NO_SPACE);
  world.append(81, 82, kNewTerm);
  REQUIRE(world.journal->truncate_before(83).is_ok());
  CHECK(world.journal->erase_through(kLastOld).status().code() == StatusCode::NO_SPACE);
  faults.heal();
  CHECK(world.cut_and_erase(kLastOld).value() == kLastOld);
  CHECK(world.files_with(kOldTerm).empty());
  world.journal.reset();
}

// Erases around an append, and returns whether that was acknowledged.
bool erase_around_an_append(Journal& journal) {
  static_cast<void>(journal.erase_through(kLastOld));
  const bool is_appended = append_and_wait(journal, kLastOld + 1, kNewTerm).is_ok();
  static_cast<void>(journal.truncate_before(kLastOld + 1));
  static_cast<void>(journal.erase_through(kLastOld));
  return is_appended;
}

void check_recovery(ErasureWorld& world, bool is_appended) {
  if (world.is_confirmed(kLastOld)) REQUIRE(world.files_with(kOldTerm).empty());
  world.open();
  REQUIRE(world.journal->last() >= kLastOld);
  if (is_appended) REQUIRE_THAT(world.held(), Catch::Matchers::EndsWith("81/2"));
  REQUIRE(world.cut_and_erase(kLastOld).value() == kLastOld);
  world.crash();
  REQUIRE(world.files_with(kOldTerm).empty());
  REQUIRE(world.is_confirmed(kLastOld));
}

TEST_CASE("erasure: power is lost at the n-th call, for every n") {
  const bool keeps_some = GENERATE(false, true);
  uint64_t n = 1;
  for (bool has_died = true; has_died; ++n) {
    INFO("call " << n << (keeps_some ? ", some unsynced bytes survive" : ""));
    ErasureWorld world;
    world.write_old_entries();
    world.files.set_crash_after(n, keeps_some ? n : 0);
    const bool is_appended = erase_around_an_append(*world.journal);
    has_died = world.files.is_dead();
    world.crash({keeps_some, n});
    check_recovery(world, is_appended);
  }
  CHECK(n > 30);
}

TEST_CASE("erasure: the n-th call fails once, for every n") {
  const std::string rule = GENERATE(
      as<std::string>(), "write,append,sync,syncdir,rename,remove,preallocate,create * once EIO",
      "write,append,syncdir,rename,preallocate,create * once ENOSPC",
      "open,overwrite,list,create * once EMFILE");
  uint64_t n = 1;
  for (bool has_failed = true; has_failed; ++n) {
    INFO(rule << ", call " << n);
    ErasureWorld world;
    world.write_old_entries();
    FaultFileSystem faults(world.files);
    REQUIRE(world.try_open(faults).is_ok());
    faults.fail(std::string(rule).insert(rule.find("once"), "nth=" + std::to_string(n) + " "));
    const bool is_appended = erase_around_an_append(*world.journal);
    has_failed = faults.faults() > 0;
    world.crash({true, n});
    check_recovery(world, is_appended);
  }
  CHECK(n > 2);
}

}  // namespace
}  // namespace kvhost::engine::testing
