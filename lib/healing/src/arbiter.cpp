#include "kvhost/healing/arbiter.hpp"

#include <algorithm>
#include <map>
#include <utility>

#include "kvhost/size_text.hpp"

namespace kvhost::host {
namespace {

// Whether the member's data counts as a replica of the cluster's.
bool is_replica(const PeerHealth& peer) {
  return !peer.is_withdrawn && !peer.is_rolled_back && !peer.rejoin;
}

uint64_t voters_beside(const support::ClusterView& view) {
  return static_cast<uint64_t>(std::ranges::count_if(view.peers, &support::ViewPeer::is_voter));
}

}  // namespace

const support::ViewPeer* peer_named(const support::ClusterView& view, const std::string& id) {
  const auto peer = std::ranges::find(view.peers, id, &support::ViewPeer::id);
  return peer == view.peers.end() ? nullptr : &*peer;
}

bool is_one_of_two_voters(const support::ClusterView& view) {
  return voters_beside(view) == 1 && view.write_quorum != 1;
}

std::string space_obstacle(uint64_t bytes, uint64_t free_bytes) {
  if (free_bytes >= bytes) return {};
  return "a second copy of its data needs " + rounded_size_text(bytes) + ", but only " +
         rounded_size_text(free_bytes) + " are free";
}

Verdict Arbiter::decide(Decision decision, std::string obstacle) const {
  node_.note(decision);
  return {decision, std::move(obstacle)};
}

const PeerHealth* Arbiter::report_of(const std::string& id) const {
  const auto found = cluster_.peers.find(id);
  return found == cluster_.peers.end() ? nullptr : &found->second;
}

// A release before 0.5.0 sends no report about its disk.
bool Arbiter::works(const support::ViewPeer& member) const {
  const PeerHealth* const peer = report_of(member.id);
  return member.connected != false && (peer == nullptr || (is_replica(*peer) && !peer->hangs));
}

std::string Arbiter::known_difference() const {
  if (cluster_.own.may_be_lossy) return {};
  // Members of 0.5.0 report no differences, but they report their digests.
  std::map<uint64_t, uint64_t> digests{{cluster_.own.compared.index, cluster_.own.compared.digest}};
  bool differs = cluster_.own.differs;
  for (const support::ViewPeer& member : cluster_.view.peers) {
    const PeerHealth* const peer = report_of(member.id);
    if (peer == nullptr || !is_replica(*peer)) continue;
    const auto [index, digest] = peer->compared;
    differs =
        differs || peer->differs || digests.try_emplace(index, digest).first->second != digest;
  }
  return differs ? "the replicas differ, so a copy could take the place of the correct data" : "";
}

// ---- rebuilds

std::vector<std::string> Arbiter::sources(bool takes_learners) const {
  std::vector<std::string> voters;
  std::vector<std::string> learners;
  for (const support::ViewPeer& member : cluster_.view.peers) {
    const PeerHealth* const peer = report_of(member.id);
    if (!works(member) || (peer != nullptr && peer->is_corrupt)) continue;
    (member.is_voter() ? voters : learners).push_back(member.id);
  }
  if (voters.empty() || takes_learners)
    voters.insert(voters.end(), learners.begin(), learners.end());
  return voters;
}

// Of several members that claim the turn or have begun together, the smallest id prevails.
std::string Arbiter::member_in_turn() const {
  const auto rank = [](const HealthReport& report) { return report.is_copying ? 2 : 1; };
  for (const support::ViewPeer& member : cluster_.view.peers) {
    const PeerHealth* const peer = report_of(member.id);
    if (peer == nullptr || !(peer->is_copying || peer->claims_turn)) continue;
    // A member that joins is out of service already, and waits for nobody.
    if (peer->rejoin && cluster_.own.is_copying) continue;
    const int own = rank(cluster_.own);
    if (rank(*peer) > own || (rank(*peer) == own && member.id < node_id_)) return member.id;
  }
  return {};
}

Verdict Arbiter::rebuild(uint64_t free_bytes) const {
  if (std::string differs = known_difference(); !differs.empty()) {
    return decide(Decision::kReplicasDiffer, std::move(differs));
  }
  const std::vector<std::string> intact = sources(/*takes_learners=*/false);
  if (intact.empty()) return decide(Decision::kNoSource, "no intact member is connected");
  uint64_t bytes = UINT64_MAX;
  for (const std::string& id : intact) {
    const PeerHealth* const peer = report_of(id);
    bytes = std::min(bytes, peer != nullptr && peer->bytes != 0 ? peer->bytes : cluster_.own.bytes);
  }
  if (std::string full = space_obstacle(bytes, free_bytes); !full.empty()) {
    return decide(Decision::kNoSpace, std::move(full));
  }
  if (const std::string other = member_in_turn(); !other.empty()) {
    return decide(Decision::kNotItsTurn, other + " heals first");
  }
  return decide(Decision::kRebuild);
}

// ---- replacements

Verdict Arbiter::quorum_without(const std::string& id) const {
  const support::ClusterView& view = cluster_.view;
  if (!peer_named(view, id)->is_voter()) return {Decision::kReplace, {}};
  const uint64_t voters = 1 + voters_beside(view);
  const auto is_reachable = [&](const support::ViewPeer& peer) {
    return peer.id != id && peer.is_voter() && peer.connected == true && works(peer);
  };
  const auto reachable = 1 + static_cast<uint64_t>(std::ranges::count_if(view.peers, is_reachable));
  const uint64_t majority = voters / 2 + 1;
  if (view.write_quorum != 0 && view.write_quorum < majority) {
    return decide(
        Decision::kQuorumBelowMajority,
        "write_quorum is below a majority, so this member may hold the only copy of a write");
  }
  if (voters % 2 == 0) {
    return decide(Decision::kEvenVoters,
                  "the number of voters is even, so a removal would lower the quorum");
  }
  if (reachable < std::max(majority, view.write_quorum)) {
    return decide(Decision::kNoQuorumWithout,
                  "the other voters that are reachable do not form a quorum");
  }
  return {Decision::kReplace, {}};
}

Verdict Arbiter::leader_as_source() const {
  if (std::string differs = known_difference(); !differs.empty()) {
    return decide(Decision::kReplicasDiffer, std::move(differs));
  }
  if (!cluster_.own.is_corrupt) return {Decision::kReplace, {}};
  return decide(Decision::kLeaderIsCorrupt, "the leader has a corrupt table");
}

Verdict Arbiter::removal(const std::string& id) const {
  const support::ViewPeer* const member = peer_named(cluster_.view, id);
  if (member == nullptr) {
    return decide(Decision::kNotAMember, "this node is not a member of the cluster");
  }
  if (member->connected != false) {
    return decide(Decision::kMemberIsConnected, "a member with this id is connected");
  }
  if (!cluster_.peers.at(id).is_at_address) {
    return decide(Decision::kOtherAddress, "this node is not at the address of the member");
  }
  if (Verdict quorum = quorum_without(id); !quorum) return quorum;
  if (Verdict source = leader_as_source(); !source) return source;
  return decide(Decision::kReplace);
}

Verdict Arbiter::consent(const std::string& id, bool awaits_other) const {
  if (Verdict removable = removal(id); !removable) return removable;
  const auto is_replaced = [&](const auto& other) {
    const PeerHealth& peer = other.second;
    const bool is_listed = peer_named(cluster_.view, other.first) != nullptr;
    return peer.rejoin && peer.rejoin->has_moved_files &&
           (is_listed ? peer.is_at_address : peer.may_be_added);
  };
  const auto joins = [&id](const support::ViewPeer& peer) {
    return peer.id != id && peer.vote == "joining";
  };
  if (awaits_other || std::ranges::any_of(cluster_.peers, is_replaced) ||
      std::ranges::any_of(cluster_.view.peers, joins)) {
    return decide(Decision::kOtherIsJoining, "another member is joining or being replaced");
  }
  return {Decision::kReplace, {}};
}

Verdict Arbiter::addition(const std::string& id) const {
  if (!cluster_.peers.at(id).may_be_added) {
    return decide(Decision::kRemovedByOperator,
                  "an operator has removed this member, or changed the members meanwhile");
  }
  if (Verdict source = leader_as_source(); !source) return source;
  return decide(Decision::kAdd);
}

std::optional<uint64_t> Arbiter::refusal_to_adopt() const {
  for (const auto& [id, suspect] : cluster_.peers) {
    const auto refuses = [&, process = suspect.process](const auto& witness) {
      const support::ViewPeer* const member = peer_named(cluster_.view, witness.first);
      return member != nullptr && member->connected == true &&
             std::ranges::count(witness.second.refused, process) != 0;
    };
    if (suspect.is_rolled_back || peer_named(cluster_.view, id) == nullptr) continue;
    if (std::ranges::any_of(cluster_.peers, refuses) && quorum_without(id)) return suspect.process;
  }
  return std::nullopt;
}

// Each of two voters has every acknowledged write, and neither can be replaced.
bool Arbiter::may_refill_log() const {
  const support::ClusterView& view = cluster_.view;
  if (!is_one_of_two_voters(view)) return false;
  const PeerHealth* const other =
      report_of(std::ranges::find_if(view.peers, &support::ViewPeer::is_voter)->id);
  if (other == nullptr || !is_replica(*other) || node_.role() == KVH_ROLE_LEARNER) return false;
  // The short log may end at a time with two voters. Release 0.5.0 cannot confirm the number.
  return (other->is_of_pair || other->place == 0) && decide(Decision::kRefillLog);
}

// ---- withdrawals

std::vector<std::string> Arbiter::successors() const {
  std::vector<std::string> intact;
  std::vector<std::string> corrupt;
  for (const support::ViewPeer& member : cluster_.view.peers) {
    const PeerHealth* const peer = report_of(member.id);
    if (peer == nullptr || !member.is_voter() || !works(member)) continue;
    (peer->is_corrupt ? corrupt : intact).push_back(member.id);
  }
  return intact.empty() ? corrupt : intact;
}

bool Arbiter::has_equal_quorum() const {
  const support::ClusterView& view = cluster_.view;
  const Comparison& own = cluster_.own.compared;
  const auto is_equal = [&](const support::ViewPeer& member) {
    const PeerHealth* const peer = report_of(member.id);
    return peer != nullptr && member.is_voter() && works(member) && peer->compared == own;
  };
  const auto equal = 1 + static_cast<uint64_t>(std::ranges::count_if(view.peers, is_equal));
  return own.index != 0 && equal >= std::max((voters_beside(view) + 1) / 2 + 1, view.write_quorum);
}

// Other outvoted members may withdraw too, so a leader must not depend on any of them.
std::vector<std::string> Arbiter::independent_successors() const {
  const Comparison& own = cluster_.own.compared;
  std::vector<std::string> ids = successors();
  std::erase_if(ids, [&](const std::string& id) {
    const PeerHealth& peer = *report_of(id);
    return !peer.has_equal_quorum || peer.compared.index != own.index || peer.compared == own;
  });
  return ids;
}

Verdict Arbiter::withdrawal() const {
  const std::vector<std::string> able = independent_successors();
  if (node_.role() == KVH_ROLE_LEADER && !able.empty()) return decide(Decision::kHandOver);
  if (std::ranges::count(able, cluster_.view.leader) != 0) return decide(Decision::kWithdraw);
  return decide(Decision::kQuorumNeedsIt, "the others could not serve without it");
}

}  // namespace kvhost::host
