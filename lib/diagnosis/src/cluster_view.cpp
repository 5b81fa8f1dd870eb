#include "diagnosis/cluster_view.hpp"

#include <algorithm>
#include <array>

#include "diagnosis/json_path.hpp"
#include "diagnosis/node_status.hpp"
#include "diagnosis/released_strategies.hpp"
#include "kvhost/detail/released_errors.hpp"

namespace kvhost::support {
namespace {

// In the order of their bits.
constexpr std::array<std::string_view, 8> kTraitNames = {
    "own-log", "leader-reads", "linearizable", "groups", "peers", "elects", "common-base", "heals"};
static_assert(KVH_TRAIT_HEALS == 1U << (kTraitNames.size() - 1));

std::string membership_in(const StrategyStatus& status) {
  if (status.role == "starting") return "waiting";
  if (status.role == "refused") return "refused";
  return status.member == false && status.applied_index != 0 ? "removed" : "member";
}

ViewPeer view_of_peer(const PeerStatus& peer, const std::string& incarnation) {
  const bool is_joining = peer.role == "learner" || peer.state == "joining";
  return {.id = peer.id,
          .address = peer.address,
          .instance = peer.raft_id.empty() ? incarnation : peer.raft_id,
          .problem = peer.problem,
          .vote = peer.stays_learner ? "never" : (is_joining ? "joining" : "counts"),
          .connected = peer.connected,
          .match_index = peer.match_index,
          .lag = peer.lag};
}

ClusterView derive_view(const boost::json::value& json, std::string_view node_id) {
  const auto status = from_json<StrategyStatus>(json);
  ClusterView view;
  // A status that is not there yet says nothing about the log.
  const bool is_blank = json.is_object() && json.get_object().empty();
  view.membership = is_blank ? "waiting" : membership_in(status);
  view.cluster = status.cluster_id;
  if (const auto* const leader = member_of(json, {"leader"}); leader && !leader->is_null()) {
    view.leader = status.leader;
  }
  view.address = status.listen;
  view.instance = status.raft_id.empty() ? status.incarnation : status.raft_id;
  const boost::json::value& term = status.term.is_null() ? status.epoch : status.term;
  if (term.is_number()) {
    view.term = from_json<uint64_t>(term);
  } else if (!term.is_null()) {
    view.term_text = prose_of(term);
  }
  view.last_index = status.last_index;
  view.last_batch_index = status.last_batch_index.value_or(status.last_index.value_or(0));
  view.commit_index = status.commit_index;
  view.leader_commit_index = status.leader_commit_index;
  view.lacks_quorum =
      status.lacks_quorum.value_or(detail::released_obstacle_is_quorum(status.obstacle));
  view.obstacle = status.obstacle;
  view.serves_reads = status.serves_reads;
  view.corruption = status.corruption;
  if (status.role == "failed") view.has_failed = true;
  for (const PeerStatus& peer : status.peers) {
    if (peer.self || peer.id == node_id) {
      view.address = peer.address;
    } else {
      view.peers.push_back(view_of_peer(peer, status.incarnation));
    }
  }
  view.is_alone = member_of(json, {"peers"}) != nullptr && view.peers.empty();
  const auto others = static_cast<uint64_t>(std::ranges::count_if(view.peers, &ViewPeer::is_voter));
  if (status.is_write_quorum_fixed.value_or(status.write_quorum != (others + 1) / 2 + 1)) {
    view.write_quorum = status.write_quorum;
  }
  return view;
}

}  // namespace

bool ClusterView::is_cut_off_from_leader() const {
  return std::ranges::any_of(
      peers, [this](const ViewPeer& peer) { return peer.id == leader && peer.connected == false; });
}

ClusterView view_from_status(std::string_view status, std::string_view node_id) {
  boost::system::error_code ignored;
  return derive_view(boost::json::parse(status, ignored), node_id);
}

ClusterView view_of(const NodeStatus& status) {
  if (status.replication.view) return *status.replication.view;
  return derive_view(status.replication.status.verbatim.value_or(nullptr), status.node.id);
}

std::vector<std::string> trait_names(uint64_t traits) {
  std::vector<std::string> names;
  for (std::size_t bit = 0; bit < kTraitNames.size(); ++bit) {
    if ((traits >> bit & 1) != 0) names.emplace_back(kTraitNames[bit]);
  }
  return names;
}

bool has_trait(const ReplicationSummary& replication, uint64_t trait) {
  const std::vector<std::string> names = replication.traits.value_or(
      trait_names(released_strategy(replication.strategy).traits |
                  (replication.own_log == true ? KVH_TRAIT_OWN_LOG : 0)));
  return std::ranges::all_of(trait_names(trait), [&](const std::string& name) {
    return std::ranges::count(names, name) != 0;
  });
}

}  // namespace kvhost::support
