// The parts of the strategy contract that need three nodes.
#include <string>

#include "kind_checks.hpp"
#include "three_nodes.hpp"

namespace kvhost::conformance {
namespace {

constexpr std::chrono::seconds kFormingTime{40};

bool has_trait_or_skip(Cluster& cluster, uint64_t trait, const char* name, Report& report) {
  if (!cluster.has_peers()) return false;
  if ((cluster.node(0).traits() & trait) != 0) return true;
  report.skip(std::string("the strategy lacks ") + name);
  return false;
}

bool expect_writes(Cluster& cluster, const std::vector<std::size_t>& nodes, const char* batch,
                   const std::string& when, Report& report) {
  return report.expect(cluster.accepting(nodes, batch, kFormingTime) != kNodes,
                       "no node accepted a proposal within 40 s " + when);
}

// Every node is asked each time, because that also renews its report.
std::string neglected_duty_in(Cluster& cluster, const std::string& round) {
  std::string found;
  for (std::size_t i = 0; i < kNodes; ++i) {
    const std::string duty = cluster.node(i).neglected_duty(round);
    if (found.empty() && !duty.empty()) found = Cluster::name_of(i) + ": " + duty;
  }
  const std::string first = cluster.node(0).cluster_text();
  for (std::size_t i = 1; i < kNodes && found.empty(); ++i) {
    const std::string other = cluster.node(i).cluster_text();
    if (other == first) continue;
    found = "node1 has " + first + ", but " + Cluster::name_of(i) + " has ";
    found += other;
  }
  return found;
}

bool expect_reports(Cluster& cluster, std::size_t leader, std::size_t other,
                    const std::string& round, Report& report) {
  const auto missing = [&] {
    const bool has_heard = cluster.node(leader).has_report(Cluster::name_of(other), round);
    const bool is_heard = cluster.node(other).has_report(Cluster::name_of(leader), round);
    return has_heard && is_heard ? std::string()
                                 : "reports do not travel in both directions between the leader "
                                   "and a member that is " +
                                       round;
  };
  return expect_soon(missing, report);
}

// Both sides reject each other, as after a rollback.
bool expect_rejection(Cluster& cluster, std::size_t leader, std::size_t rejected, Report& report) {
  for (std::size_t i = 0; i < kNodes; ++i) {
    cluster.node(i).reject(Cluster::name_of(i == rejected ? leader : rejected));
  }
  if (!expect_reports(cluster, leader, rejected, "being-rejected", report) ||
      !expect_reports(cluster, leader, rejected, "rejected", report)) {
    return false;
  }
  const std::vector<std::string> before = cluster.node(rejected).applied();
  if (!expect_writes(cluster, {leader}, "without", "of rejecting a follower", report)) return false;
  pause_ms(1000);
  return report.expect(cluster.node(rejected).applied() == before,
                       "a member got entries although peer_report rejects it");
}

}  // namespace

void check_healing(const Subject& subject, Report& report) {
  Cluster cluster(subject, report);
  if (!has_trait_or_skip(cluster, KVH_TRAIT_HEALS, "KVH_TRAIT_HEALS", report)) return;
  if (!cluster.start() || !expect_writes(cluster, {0, 1, 2}, "first", "of the start", report)) {
    return;
  }
  cluster.expect_agreement();
  std::size_t leader = 0;
  while (leader + 1 < kNodes && !cluster.node(leader).leads()) ++leader;
  const std::size_t other = (leader + 1) % kNodes;
  cluster.node(other).corrupt();
  const auto corruption = [&] {
    return std::string(cluster.node(other).is_corrupt()
                           ? "a follower with KVH_STATE_CORRUPT installed no checkpoint"
                           : "");
  };
  if (!expect_soon(corruption, report) || !expect_rejection(cluster, leader, other, report)) return;
  cluster.node(other).empty();
  if (!cluster.start_nodes(other, other + 1) ||
      !expect_reports(cluster, leader, other, "rejoining", report)) {
    return;
  }
  report.expect(cluster.node(other).applied().empty(),
                "a node with KVH_STATE_REJOINING got entries before it was added");
  cluster.stop();
}

void check_members(const Subject& subject, Report& report) {
  Cluster cluster(subject, report);
  if (!has_trait_or_skip(cluster, KVH_TRAIT_PEERS, "KVH_TRAIT_PEERS", report)) return;
  if (!cluster.start() || !expect_writes(cluster, {0, 1, 2}, "first", "of the start", report))
    return;
  // The second round finds a strategy that reports only when a link comes up.
  for (const char* const round : {"one", "two"}) {
    if (!expect_soon([&] { return neglected_duty_in(cluster, round); }, report)) break;
  }
  cluster.stop();
}

void check_common_base(const Subject& subject, Report& report) {
  Cluster cluster(subject, report);
  if (!has_trait_or_skip(cluster, KVH_TRAIT_COMMON_BASE, "KVH_TRAIT_COMMON_BASE", report)) return;
  for (std::size_t i = 0; i < kNodes; ++i) {
    cluster.node(i).await_cluster();
    cluster.node(i).offer_base();
  }
  if (!cluster.start(2) ||
      !expect_writes(cluster, {1, 0}, "quorum", "of starting two nodes on a common base", report) ||
      !cluster.start_nodes(2, kNodes)) {
    return;
  }
  cluster.expect_agreement();
  for (std::size_t i = 0; i < kNodes; ++i) {
    const std::string fault = cluster.node(i).base_fault();
    report.expect(fault.empty(), Cluster::name_of(i) + ": " + fault);
  }
  // The base is offered again, and must not replace the logs.
  if (!report.failures().empty()) return;
  cluster.stop();
  if (!cluster.start_nodes(0, kNodes)) return;
  if (expect_writes(cluster, {1, 0, 2}, "again", "of a restart", report))
    cluster.expect_agreement();
  cluster.stop();
}

void check_form(const Subject& subject, Report& report) {
  Cluster cluster(subject, report);
  if (!has_trait_or_skip(cluster, KVH_TRAIT_PEERS, "KVH_TRAIT_PEERS", report)) return;
  for (std::size_t i = 0; i < kNodes; ++i) {
    if (!cluster.node(i).await_cluster())
      return report.skip("the strategy has no option bootstrap");
  }
  if (!cluster.start(2)) return;
  if (cluster.accepting({0, 1}, "early", std::chrono::seconds(2)) != kNodes) {
    return report.fail("empty nodes with bootstrap = \"existing\" accepted a proposal");
  }
  const Status early = cluster.node(0).form();
  if (early.code() == StatusCode::NOT_SUPPORTED || early.code() == StatusCode::UNKNOWN_ROUTE) {
    return report.skip("the strategy has no command form");
  }
  if (early.is_ok()) return report.fail("form succeeded although node3 did not answer");
  const auto form = [&] {
    const Status formed = cluster.node(0).form();
    return formed.is_ok() ? std::string() : "form failed: " + formed.to_string();
  };
  if (!cluster.start_nodes(2, kNodes) || !expect_soon(form, report) ||
      !expect_writes(cluster, {0, 1, 2}, "formed", "of form", report)) {
    return;
  }
  cluster.expect_agreement();
  const std::string incarnation = cluster.node(1).incarnation();
  const Status again = cluster.node(1).form();
  report.expect(again.is_ok(), "form failed in a cluster that has formed: " + again.to_string());
  if (expect_writes(cluster, {0, 1, 2}, "again", "of a second form", report)) {
    cluster.expect_agreement();
  }
  report.expect(cluster.node(1).incarnation() == incarnation, "a second form made a new cluster");
  cluster.stop();
}

}  // namespace kvhost::conformance
