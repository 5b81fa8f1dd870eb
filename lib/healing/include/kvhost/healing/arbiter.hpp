// Decides every automatic step that gives up data or takes a member out of service: a rebuild, a
// replacement and a withdrawal. The strategies and the other healing classes only execute them.
//
// 1. No step gives up data that may be the only copy. A copy needs free space and an intact source,
//    and none is made while any two members are known to differ.
// 2. No step costs more availability than the fault did. Members heal one at a time, a leader hands
//    over first, and no member leaves a quorum that needs it.
//
// Threads:   one.
// Lifetime:  that of the ClusterHealth, which is one moment. Its peers may include nodes that the
//            view does not list.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "kvhost/healing/comparisons.hpp"
#include "kvhost/healing/monitored_node.hpp"

namespace kvhost::host {

struct Verdict {
  Decision decision = Decision::kRebuild;
  std::string obstacle;  // for the operator; empty if the step may be taken

  explicit operator bool() const { return obstacle.empty(); }
};

class Arbiter {
 public:
  Arbiter(const ClusterHealth& cluster, const std::string& node_id, MonitoredNode& node)
      : cluster_(cluster), node_id_(node_id), node_(node) {}

  // ---- this member's corrupt tables
  // The voters that can serve a copy. The learners follow if there is none, or `takes_learners`.
  std::vector<std::string> sources(bool takes_learners) const;
  // `free_bytes` includes what an earlier attempt has received.
  Verdict rebuild(uint64_t free_bytes) const;
  // Why no copy may replace corrupt tables or join the cluster now, or nothing.
  std::string known_difference() const;

  // ---- on the leader, for the member `id`, which cannot use its data
  // `awaits_other`: a member that got the consent has not reported since.
  Verdict consent(const std::string& id, bool awaits_other) const;
  Verdict removal(const std::string& id) const;
  Verdict addition(const std::string& id) const;
  // A process that only followers have seen in a later state, if the cluster can do without it.
  // When the leader lists it too, it replaces itself.
  std::optional<uint64_t> refusal_to_adopt() const;

  // The voters that could lead instead of this member, the intact ones if there are any.
  std::vector<std::string> successors() const;
  // Whether this member reaches a write quorum of voters that have its digest.
  bool has_equal_quorum() const;

  // Whether this member, whose log alone was rolled back, may follow a leader again.
  bool may_refill_log() const;

  // ---- this member has been outvoted twice
  // Decides kWithdraw or kHandOver, or names an obstacle.
  Verdict withdrawal() const;
  // The successors that could serve without the outvoted members.
  std::vector<std::string> independent_successors() const;

 private:
  Verdict decide(Decision decision, std::string obstacle = {}) const;
  const PeerHealth* report_of(const std::string& id) const;
  bool works(const support::ViewPeer& member) const;
  std::string member_in_turn() const;
  Verdict quorum_without(const std::string& id) const;
  Verdict leader_as_source() const;

  const ClusterHealth cluster_;
  const std::string& node_id_;
  MonitoredNode& node_;
};

// Why `free_bytes` cannot hold a copy of `bytes`, or nothing.
std::string space_obstacle(uint64_t bytes, uint64_t free_bytes);

// Whether a write needs exactly one other member, so that each of the two has every write.
bool is_one_of_two_voters(const support::ClusterView& view);

// Null unless the view lists the member.
const support::ViewPeer* peer_named(const support::ClusterView& view, const std::string& id);

}  // namespace kvhost::host
