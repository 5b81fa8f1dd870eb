// What follows from the digests that the members report, and when the next comparison begins.
#include "kvhost/healing/comparisons.hpp"

#include <catch2/catch.hpp>

namespace kvhost::host {
namespace {

struct ThreeMembers {
  ThreeMembers() {
    for (const char* const id : {"a", "b"}) {
      view.peers.emplace_back().id = id;
      peers[id];
    }
  }
  ClusterHealth health() const { return {own, peers, view}; }
  void compare(uint64_t mine, uint64_t of_a, uint64_t of_b) {
    ++index;
    own.compared = {index, mine};
    peers["a"].compared = {index, of_a};
    peers["b"].compared = {index, of_b};
    for (int look = 0; look < 2; ++look) differences.look(health(), true);
  }

  HealthReport own;
  PeerReports peers;
  support::ClusterView view;
  Differences differences;
  uint64_t index = 0;
};

}  // namespace

TEST_CASE("a member withdraws after it was outvoted twice in a row") {
  ThreeMembers cluster;
  cluster.compare(1, 2, 2);
  CHECK(cluster.differences.members() == std::vector<std::string>{"a", "b"});
  CHECK(cluster.differences.wants_repetition());
  CHECK_FALSE(cluster.differences.must_withdraw());
  cluster.compare(3, 3, 3);
  CHECK(cluster.differences.members().empty());
  cluster.compare(4, 5, 5);
  CHECK_FALSE(cluster.differences.must_withdraw());
  cluster.compare(6, 7, 7);
  CHECK(cluster.differences.must_withdraw());
  CHECK_FALSE(cluster.differences.wants_repetition());
}

TEST_CASE("a difference is only reported if the majority's data cannot be trusted either") {
  ThreeMembers cluster;
  uint64_t of_b = 2;
  SECTION("no majority") { of_b = 3; }
  SECTION("another release") { cluster.peers["a"].release = "9.9.9"; }
  SECTION("a silent member of an unknown release") {
    cluster.own.release = cluster.peers["a"].release = cluster.peers["b"].release = "1.0.0";
    cluster.view.peers.emplace_back().vote = "never";
  }
  SECTION("a small write quorum") { cluster.view.write_quorum = 1; }
  SECTION("a learner does not count") { cluster.view.peers[0].vote = "never"; }
  for (int i = 0; i < 3; ++i) cluster.compare(1, 2, of_b);
  CHECK(cluster.differences.members().size() == 2);
  CHECK_FALSE(cluster.differences.must_withdraw());
}

TEST_CASE("digests of other indexes, and of a lossy cluster, mean nothing") {
  ThreeMembers cluster;
  SECTION("indexes") {
    cluster.own.compared = {5, 1};
    cluster.peers["a"].compared = {4, 2};
    cluster.differences.look(cluster.health(), true);
  }
  SECTION("lossy") {
    cluster.own.may_be_lossy = true;
    for (int i = 0; i < 3; ++i) cluster.compare(1, 2, 2);
  }
  CHECK(cluster.differences.members().empty());
  CHECK_FALSE(cluster.differences.must_withdraw());
}

TEST_CASE("restarts cause a comparison at most hourly, and never beside another") {
  constexpr uint64_t kHour = 3'600'000;
  ThreeMembers cluster;
  ComparisonStarter starter(24 * kHour);
  int64_t steady_ms = 1;
  const auto begins = [&](bool is_due, uint64_t now_ms) {
    return starter.may_begin(cluster.health(), is_due, now_ms, steady_ms += 5000) ||
           starter.may_begin(cluster.health(), is_due, now_ms, steady_ms += 5000);
  };
  cluster.peers["a"].comparison_ms = 10 * kHour;
  CHECK_FALSE(begins(false, 20 * kHour));
  cluster.peers["b"].wants_comparison = true;
  CHECK_FALSE(begins(false, 11 * kHour - 1));
  CHECK(begins(false, 11 * kHour));
  CHECK(begins(true, 10 * kHour));
  cluster.peers["a"].is_comparing = true;
  CHECK_FALSE(begins(true, 20 * kHour));
}

TEST_CASE("a month of looks has one check a day") {
  constexpr uint64_t kDay = 86'400'000;
  CheckSchedule daily(kDay, 12'345'678'901);
  CheckSchedule never(0, 1);
  int checks = 0;
  for (uint64_t now_ms = kDay; now_ms <= 31 * kDay; now_ms += 60'000) {
    checks += daily.has_passed(now_ms) ? 1 : 0;
    REQUIRE_FALSE(never.has_passed(now_ms));
  }
  CHECK(checks == 30);
}

}  // namespace kvhost::host
