#include "adapters/typed_view.hpp"

#include <algorithm>
#include <array>

#include "kvhost/utf8.hpp"

namespace kvhost::host {
namespace {

constexpr std::array<const char*, 4> kMemberships = {"member", "waiting", "removed", "refused"};
constexpr std::array<const char*, 3> kVotes = {"counts", "joining", "never"};

// The view is part of the status section, which must remain valid JSON.
std::string view_text(std::string text) {
  if (is_utf8(text)) return text;
  std::ranges::replace_if(
      text, [](char c) { return static_cast<unsigned char>(c) > 127; }, '?');
  return text;
}

std::string obstacle_in_view(const StrategyView& view) {
  if (!view.obstacle.empty()) return view_text(view.obstacle);
  // Readiness names a missing leader by itself.
  if (view.leader.empty()) return {};
  if (view.membership != KVH_MEMBERSHIP_MEMBER) return "this node is not a member of the cluster";
  return view.lacks_quorum ? "too few members are reachable for a quorum" : "";
}

}  // namespace

support::ClusterView from_typed_view(const Result<StrategyView>& given, uint64_t traits,
                                     std::string_view node_id) {
  support::ClusterView view;
  const auto has_unknown_vote = [](const auto& peer) { return peer.vote >= kVotes.size(); };
  if (!given || given->membership >= kMemberships.size() ||
      std::ranges::any_of(given->peers, has_unknown_vote)) {
    view.membership = kMemberships[KVH_MEMBERSHIP_WAITING];
    view.obstacle = "the strategy returned no valid view; this is a bug in the plugin";
    return view;
  }
  view.membership = kMemberships[given->membership];
  view.cluster = view_text(given->cluster);
  if (!given->leader.empty() || (traits & KVH_TRAIT_PEERS) != 0) {
    view.leader = view_text(given->leader);
  }
  view.address = view_text(given->address);
  view.instance = view_text(given->instance);
  view.term = given->term;
  view.last_index = given->last_index;
  if (given->last_term != 0) view.last_term = given->last_term;
  view.erased_through = given->erased_through;
  view.last_batch_index = given->last_batch_index;
  view.commit_index = given->commit_index;
  view.leader_commit_index = given->leader_commit_index;
  view.write_quorum = given->write_quorum;
  view.lacks_quorum = given->lacks_quorum;
  view.obstacle = obstacle_in_view(*given);
  view.serves_reads = given->serves_reads && !given->obstacle.empty();
  view.corruption = view_text(given->corruption);
  for (const StrategyView::Peer& peer : given->peers) {
    if (peer.id == node_id) continue;
    const uint64_t lag = given->last_index - std::min(given->last_index, peer.match_index);
    view.peers.push_back({.id = view_text(peer.id),
                          .address = view_text(peer.address),
                          .instance = view_text(peer.instance),
                          .problem = view_text(peer.problem),
                          .vote = kVotes[peer.vote],
                          .connected = peer.is_connected,
                          .match_index = peer.match_index,
                          .lag = given->leader == node_id ? std::optional(lag) : std::nullopt});
  }
  view.is_alone = view.peers.empty();
  return view;
}

}  // namespace kvhost::host
