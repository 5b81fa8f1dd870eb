// The pulse on a disk that loses power, and what a witness concludes from it.
#include <boost/json.hpp>
#include <catch2/catch.hpp>
#include <fstream>
#include <iterator>
#include <random>

#include "kvhost/datadir/strategy_record.hpp"
#include "kvhost/healing/report_board.hpp"
#include "support/crash_file_system.hpp"
#include "support/places.hpp"

namespace kvhost::host {
namespace {

constexpr const char* kFolder = "/data";
constexpr const char* kPulsePath = "/data/PULSE";

struct PulseDisk {
  PulseDisk() {
    REQUIRE(files.create_directories(kFolder).is_ok());
    REQUIRE(files.sync_directory("/").is_ok());
  }
  // Starts a run, and returns what it reports after `beats` further beats.
  PulseMark run(int beats) {
    PulseFile pulse = *PulseFile::open(files, kFolder);
    for (int i = 0; i < 2 + beats; ++i) REQUIRE(pulse.beat({}).is_ok());
    return pulse.reportable().value_or(PulseMark());
  }
  std::string snapshot() { return *read_small_file(files, kPulsePath); }
  void restore(const std::string& bytes) {
    REQUIRE(replace_file(files, kFolder, kPulseFile, bytes).is_ok());
  }

  engine::testing::CrashFileSystem files;
};

struct OneWitness {
  bool refuses(const PulseMark& mark, int64_t after_ms = 1000) {
    return witness.has_gone_back(peers, "peer", mark, now_ms += after_ms);
  }

  Witness witness;
  WitnessedPeers peers;
  int64_t now_ms = 0;
};

}  // namespace

TEST_CASE("no crash, power cut or corrupt slot looks like a rollback") {
  PulseDisk disk;
  OneWitness peer;
  std::mt19937_64 draw(GENERATE(1U, 2U, 3U));
  for (uint64_t round = 1; round <= 1000; ++round) {
    Result<PulseFile> pulse = PulseFile::open(disk.files, kFolder);
    REQUIRE(pulse.status().is_ok());
    disk.files.set_crash_after(1 + draw() % 16, round);
    for (bool lives = true; lives;) {
      lives = pulse->beat({}).is_ok();
      // The witness misses most reports, and so whole runs.
      const std::optional<PulseMark> mark = pulse->reportable();
      if (mark && draw() % 3 == 0) REQUIRE_FALSE(peer.refuses(*mark));
    }
    const uint64_t fault = draw() % 4;
    if (fault == 0) disk.files.kill_process();
    if (fault != 0) disk.files.crash({fault != 1, round});
    if (round % 50 != 0) continue;
    REQUIRE_FALSE(peer.refuses(disk.run(0)));
    disk.files.flip_bits(kPulsePath, draw() % 2 * (16 << 10) + 20, 1);
    REQUIRE_FALSE(peer.refuses(disk.run(0)));
  }
}

TEST_CASE("a snapshot is refused for as long as it runs, and the right disk is accepted") {
  PulseDisk disk;
  OneWitness peer;
  PulseFile pulse = *PulseFile::open(disk.files, kFolder);
  for (int i = 0; i < 3; ++i) REQUIRE(pulse.beat({}).is_ok());
  const std::string old = disk.snapshot();
  PulseMark seen;
  SECTION("of a running node") {
    for (int i = 0; i < 2; ++i) REQUIRE(pulse.beat({}).is_ok());
    seen = pulse.reportable().value_or(PulseMark());
  }
  SECTION("of a stopped node") { seen = disk.run(0); }
  CHECK_FALSE(peer.refuses(seen));
  const std::string current = disk.snapshot();
  disk.restore(old);
  for (int start = 0; start < 6; ++start) CHECK(peer.refuses(disk.run(10)));
  disk.restore(current);
  CHECK_FALSE(peer.refuses(disk.run(0)));
}

TEST_CASE("late reports refuse nobody, and do not lower the record") {
  PulseDisk disk;
  OneWitness peer;
  const PulseMark first = disk.run(0);
  const std::string old = disk.snapshot();
  const PulseMark second = disk.run(5);
  PulseMark earlier = second;
  earlier.count -= 3;
  for (int i = 0; i < 30; ++i) {
    CHECK_FALSE(peer.refuses(second));
    CHECK_FALSE(peer.refuses(first));
    CHECK_FALSE(peer.refuses(earlier));
  }
  CHECK_FALSE(peer.refuses(earlier, 60'000));
  disk.restore(old);
  CHECK(peer.refuses(disk.run(0)));
}

TEST_CASE("a count that stays low in one run is a rollback, even after it has caught up") {
  PulseDisk disk;
  OneWitness peer;
  PulseMark mark = disk.run(100);
  CHECK_FALSE(peer.refuses(mark));
  mark.count -= 50;
  for (int second = 0; second < 10; ++second, ++mark.count) CHECK_FALSE(peer.refuses(mark));
  for (int second = 0; second < 100; ++second, ++mark.count) CHECK(peer.refuses(mark));
  CHECK(peer.refuses(disk.run(0)));
}

TEST_CASE("another directory must have joined later") {
  OneWitness peer;
  const PulseMark old{1, 10, 500, {{7, 1}}};
  CHECK_FALSE(peer.refuses(old));
  CHECK(peer.refuses({2, 0, 900, {{8, 1}}}));
  CHECK_FALSE(peer.refuses({3, 11, 1, {{9, 1}}}));
  CHECK(peer.refuses(old));
}

TEST_CASE("the board refuses only members of its own cluster, from the feature level on") {
  ReportBoard board("node1", 1);
  board.change_memory([](PulseMemory& memory) { memory.cluster = 5; });
  HealthReport report;
  report.process = 77;
  report.cluster = 5;
  const auto take = [&](PulseMark mark, bool has_level) {
    report.pulse = std::move(mark);
    const boost::json::value sent = boost::json::parse(boost::json::serialize(report.to_json()));
    return board.take({"node2", true, has_level, 1}, &sent).code();
  };
  CHECK(take({1, 0, 50, {{7, 1}}}, true) == StatusCode::OK);
  const PulseMark back{1, 0, 11, {{7, 1}, {8, 10}}};
  CHECK(take(back, true) == StatusCode::CONFLICT);
  CHECK(board.own().refused == std::vector<uint64_t>{77});
  report.cluster = 6;
  CHECK(take(back, true) == StatusCode::OK);
  CHECK(board.own().refused.empty());
  report.cluster = 5;
  CHECK(take(back, false) == StatusCode::OK);
  CHECK(take(back, true) == StatusCode::OK);
  board.distrust_own_data();
  CHECK(take(back, true) == StatusCode::CONFLICT);
  const boost::json::value garbage = boost::json::array{1};
  CHECK(board.take({"node2", true, true, 1}, &garbage).code() == StatusCode::PROTOCOL_ERROR);
}

TEST_CASE("a pulse of format 1 is read") {
  std::ifstream fixture(kvhost::testing::source_dir() + "/tests/data/pulse/PULSE",
                        std::ios::binary);
  PulseDisk disk;
  disk.restore({std::istreambuf_iterator<char>(fixture), {}});
  const PulseFile pulse = *PulseFile::open(disk.files, kFolder);
  CHECK(pulse.reportable() == PulseMark{11, 5, 40, {{21, 1}, {22, 30}}});
  CHECK(pulse.found() ==
        PulseMemory{99, 5, false, true, {{"node2", {{12, 6, 70, {{31, 1}}}, true}}}});
}

}  // namespace kvhost::host
