// Three nodes of a strategy; one is cut off, then the network is whole again.
#include <string>
#include <vector>

#include "kind_checks.hpp"
#include "three_nodes.hpp"

namespace kvhost::conformance {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;

// Reads at a node that was cut off while the others went on must not be linearizable ones.
void expect_no_stale_read(Cluster& cluster, std::size_t lone, Report& report) {
  const bool is_promised = (cluster.node(lone).traits() & KVH_TRAIT_LINEARIZABLE) != 0;
  if (!is_promised) return;
  const auto granted = cluster.node(lone).barrier(seconds(2));
  report.expect(!granted.status.is_ok() || granted.index >= cluster.last_index(),
                "a partitioned node granted a linearizable read at index " +
                    std::to_string(granted.index) +
                    ", although the other nodes had acknowledged index " +
                    std::to_string(cluster.last_index()));
}

}  // namespace

void check_partition(const Subject& subject, Report& report) {
  Cluster cluster(subject, report);
  if (!cluster.has_peers() || !cluster.start()) return;
  std::size_t leader = cluster.accepting({0, 1, 2}, "first", seconds(40));
  if (leader == kNodes)
    return report.fail("none of the three nodes accepted a proposal within 40 s");
  // If the cluster became ready between two attempts, that node may be a follower that forwards.
  // Ask the nodes before it again, or a fixed leader would later be cut off as a follower.
  for (std::size_t i = 0; i < leader; ++i) {
    if (cluster.accepting({i}, "again", seconds(5)) == i) leader = i;
  }
  for (int i = 0; i < 20; ++i) cluster.propose(leader, "whole-" + std::to_string(i), seconds(5));

  cluster.network().cut(leader);
  for (int i = 0; i < 2; ++i) {
    cluster.propose(leader, "alone-" + std::to_string(i), milliseconds(1000));
  }
  std::vector<std::size_t> others;
  for (std::size_t i = 0; i < kNodes; ++i) {
    if (i != leader) others.push_back(i);
  }
  const bool elects = (cluster.node(leader).traits() & KVH_TRAIT_ELECTS) != 0;
  const bool goes_on = cluster.accepting(others, "without", seconds(elects ? 40 : 15)) != kNodes;
  report.expect(goes_on || !elects,
                "the strategy has KVH_TRAIT_ELECTS, but two nodes elected no leader within 40 s");
  if (goes_on) expect_no_stale_read(cluster, leader, report);

  cluster.network().heal();
  if (cluster.accepting({0, 1, 2}, "healed", seconds(40)) == kNodes) {
    report.fail("no node accepted a proposal within 40 s after the partition healed");
  }
  // A follower this time: the leader must do without it.
  cluster.network().cut(others[0]);
  if (cluster.accepting({leader, others[1]}, "two", seconds(40)) == kNodes) {
    report.fail("the two connected nodes accepted no proposal within 40 s");
  }
  cluster.network().heal();
  cluster.expect_agreement();
  cluster.stop();
  report.note(count_text(cluster.acknowledged(), "batch", "batches") + "; the other nodes " +
              (goes_on ? "continue" : "wait") + " without the leader");
}

}  // namespace kvhost::conformance
