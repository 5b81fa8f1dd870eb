// The Arbiter's decisions in the situations that the simulation cannot have: learners, and members
// of release 0.5.0.
#include "kvhost/healing/arbiter.hpp"

#include <boost/json.hpp>
#include <catch2/catch.hpp>

#include "kvhost/healing/healing_file.hpp"
#include "support/crash_file_system.hpp"
#include "support/places.hpp"
#include "unit/healing/still_node.hpp"

namespace kvhost::host {
namespace {

// A leader whose peer "a" is not connected.
struct Leader {
  explicit Leader(const std::string& ids) {
    for (const char id : ids) {
      support::ViewPeer& peer = view.peers.emplace_back();
      peer.id = {id};
      peer.connected = id != 'a';
      peers[peer.id].is_at_address = true;
    }
  }
  Decision removal(const std::string& id) const { return arbiter.removal(id).decision; }

  const std::string node_id = "z";
  StillNode node;
  HealthReport own;
  PeerReports peers;
  support::ClusterView view;
  const Arbiter arbiter{{own, peers, view}, node_id, node};
};

using Ids = std::vector<std::string>;

}  // namespace

TEST_CASE("a member is removed only if the other voters hold every committed write") {
  Leader leader("abcd");
  CHECK(leader.removal("a") == Decision::kReplace);
  CHECK(leader.removal("b") == Decision::kMemberIsConnected);
  CHECK(leader.removal("x") == Decision::kNotAMember);
  CHECK(Leader("abc").removal("a") == Decision::kEvenVoters);
  leader.view.write_quorum = 2;
  CHECK(leader.removal("a") == Decision::kQuorumBelowMajority);
  leader.view.write_quorum = 5;
  CHECK(leader.removal("a") == Decision::kNoQuorumWithout);
  leader.view.write_quorum = 0;
  leader.view.peers[1].connected = false;
  CHECK(leader.removal("a") == Decision::kReplace);
  leader.view.peers[2].connected = false;
  CHECK(leader.removal("a") == Decision::kNoQuorumWithout);
}

TEST_CASE("a leader adopts a follower's refusal only if its majority survives") {
  Leader leader("abcd");
  leader.peers["b"].process = 2;
  leader.peers["c"].refused = {2};
  CHECK(leader.arbiter.refusal_to_adopt() == 2U);
  SECTION("too few would be left") { leader.view.peers[3].connected = false; }
  SECTION("the witness is cut off, and may be the stale one") {
    leader.view.peers[0].connected = true;
    leader.view.peers[2].connected = false;
  }
  CHECK_FALSE(leader.arbiter.refusal_to_adopt().has_value());
}

TEST_CASE("a learner is the source only if no voter can serve") {
  Leader leader("abc");
  leader.view.peers[2].vote = "never";
  CHECK(leader.arbiter.sources(false) == Ids{"b"});
  CHECK(leader.arbiter.sources(true) == Ids{"b", "c"});
  leader.peers["b"].is_corrupt = true;
  CHECK(leader.arbiter.sources(false) == Ids{"c"});
  leader.peers.erase("b");  // as from a release before 0.5.0
  CHECK(leader.arbiter.sources(false) == Ids{"b"});
}

TEST_CASE("the digests of older members show a difference, and the own size serves as theirs") {
  Leader leader("abc");
  leader.own.bytes = 100;
  CHECK(leader.arbiter.rebuild(100).decision == Decision::kRebuild);
  CHECK(leader.arbiter.rebuild(99).decision == Decision::kNoSpace);
  leader.peers["b"].compared = {5, 1};
  leader.peers["c"].compared = {5, 2};
  CHECK(leader.arbiter.rebuild(100).decision == Decision::kReplicasDiffer);
  leader.peers["c"].is_withdrawn = true;
  CHECK(leader.arbiter.rebuild(100).decision == Decision::kRebuild);
}

TEST_CASE("the largest report leaves space for the other fields, and keeps its first answer") {
  constexpr uint64_t kId = (uint64_t{1} << 48) - 1;
  constexpr uint64_t kCount = 9'999'999'999;
  const PulseRun run{kId, kCount};
  HealthReport report;
  report.process = kId;
  report.cluster = report.compared.digest = UINT64_MAX;
  report.release = "10.10.10";
  report.place = health_hash("");
  report.compared.index = report.comparison_ms = report.bytes = kId;
  report.pulse = {kId, kId, kCount, {run, run, run, run}};
  report.refused = {kId, kId, kId, kId};
  report.evidence.assign(2, {kId, {kId, kId, UINT64_MAX, {run}}});
  report.answers.assign(2, {kId, true, false, std::string(259, 'h'), report.place});
  const boost::json::value sent = report.to_json();
  CHECK(boost::json::serialize(sent).size() <= 800);
  CHECK(HealthReport::from_json(sent)->answers.size() == 1);
}

TEST_CASE("the file HEALING of format 1 is read, and is void after another run") {
  const std::string folder = kvhost::testing::source_dir() + "/tests/data/pulse";
  const auto found = [&](uint64_t last_run) {
    return HealingFile::open(engine::posix_file_system(), folder, last_run, 99)->found();
  };
  const HealingNotes notes{1234, true, {{"node2", 12}}, 77};
  CHECK(found(21) == notes);
  CHECK(found(22) == notes);
  CHECK_FALSE(found(23).has_value());
  CHECK_FALSE(found(0).has_value());
}

TEST_CASE("no power cut loses the notes that the file HEALING has stored") {
  engine::testing::CrashFileSystem files;
  REQUIRE((files.create_directories("/d") && files.sync_directory("/")));
  uint64_t stored = 0;
  for (uint64_t round = 1; round <= 300; ++round) {
    HealingFile file = *HealingFile::open(files, "/d", 1, 1);
    HealingNotes notes = file.found().value_or(HealingNotes());
    REQUIRE(notes.log_index >= stored);
    files.set_crash_after(1 + round % 13, round);
    for (++notes.log_index; file.store(notes); ++notes.log_index) stored = notes.log_index;
    files.crash({round % 2 == 0, round});
  }
  CHECK(stored > 300);
}

}  // namespace kvhost::host
