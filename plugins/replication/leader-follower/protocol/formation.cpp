#include "protocol/formation.hpp"

#include <algorithm>

namespace kvhost::leader_follower {

void Formation::greeted(const PeerHello& hello, Nanos now) {
  const bool has_data = hello.data_version != 0 || (hello.details && hello.details->is_seed);
  const bool is_listed = settings_.members.contains(hello.key());
  if (hello.incarnation != 0 || (has_data && is_listed)) {
    holders_[hello.key()] = hello;
    return;
  }
  holders_.erase(hello.key());
  if (has_data) {
    unlisted_holder_ = hello.id;
    unlisted_at_ = now;
  }
  if (is_listed) cleared_at_[hello.key()] = now;
}

void Formation::unreachable(NodeKey peer, Nanos attempted) {
  cleared_at_[peer] = attempted;
  // The operator has already chosen a seed's data over that of any stopped node.
  if (settings_.is_seed) holders_.erase(peer);
}

bool Formation::is_ready(const std::set<NodeKey>& linked, Nanos now) {
  const Members& members = settings_.members;
  uint32_t empty = 0;
  missing_.clear();
  for (const Member& member : members.nodes) {
    if (member.id == settings_.node_id) continue;
    if (linked.contains(member.key())) {
      ++empty;
    } else if (quorum_since_ == 0 || cleared_at_[member.key()] < quorum_since_) {
      missing_ += (missing_.empty() ? "" : ", ") + member.id;
    }
  }
  // If this node had lost its data, one of any P others would still know the cluster.
  const uint32_t needed = settings_.is_seed
                              ? members.write_quorum() - 1
                              : std::min(members.count() - 1, members.promotion_quorum());
  if (!holders_.empty() || empty < needed) {
    quorum_since_ = 0;
    return false;
  }
  if (quorum_since_ == 0) quorum_since_ = now;
  return missing_.empty();
}

Status Formation::check_agrees(const Member& member, const Peer* peer) const {
  if (peer == nullptr || !peer->is_up) {
    return {StatusCode::CONNECTION_FAILED, settings_.node_id + " is not connected to " + member.id};
  }
  const PeerDetails details = peer->hello.details.value_or(PeerDetails{});
  if (details.configured_ids.empty()) {
    return {StatusCode::NOT_SUPPORTED,
            member.id + " runs a release without `kvctl cluster form`: upgrade it"};
  }
  if (details.configured_ids != settings_.members.ids()) {
    return {StatusCode::CONFLICT,
            member.id + " is configured with the nodes " + details.configured_ids + ", but " +
                settings_.node_id + " with " + settings_.members.ids() + "; the lists must match"};
  }
  if (details.first_leader == settings_.first_leader) return {};
  return {StatusCode::CONFLICT,
          "the option `leader` differs between " + member.id + " and " + settings_.node_id};
}

Result<NodeKey> Formation::choose_founder(const Peers& peers, Nanos now) const {
  for (const auto& [key, peer] : peers.all()) {
    if (peer.is_up && !peer.is_newcomer()) return NodeKey{0};
  }
  // A node that is refused dials again within a second.
  if (!unlisted_holder_.empty() && now - unlisted_at_ < 5000 * kMillisecond) {
    return Status(StatusCode::CONFLICT, unlisted_holder_ + " holds data and contacts " +
                                            settings_.node_id +
                                            ", which is configured with the nodes " +
                                            settings_.members.ids() + "; the lists must match");
  }
  std::set<std::string> with_data;
  if (settings_.data_version != 0 || settings_.is_seed) with_data.insert(settings_.node_id);
  for (const auto& [key, holder] : holders_) {
    if (holder.incarnation != 0) {
      return Status(StatusCode::CONFLICT, holder.id + " already belongs to a cluster");
    }
    with_data.insert(holder.id);
  }
  for (const Member& member : settings_.members.nodes) {
    if (member.key() != peers.self()) KVHOST_TRY(check_agrees(member, peers.find(member.key())));
  }
  if (with_data.empty()) return settings_.first_leader;
  if (with_data.size() == 1) return node_key(*with_data.begin());
  std::string names;
  for (const std::string& id : with_data) names += (names.empty() ? "" : " and ") + id;
  return Status(StatusCode::CONFLICT,
                names +
                    " already hold data: choose the node whose data the cluster should keep, "
                    "and restart the others with their data directories moved aside");
}

std::string Formation::conflict() const {
  if (holders_.empty()) return {};
  const PeerHello& holder = holders_.begin()->second;
  const std::string discard = "start " + holder.id +
                              " with an empty data directory, or stop it and restart " +
                              settings_.node_id;
  if (holder.incarnation != 0 && settings_.is_seed) {
    return settings_.node_id + " was restored or recovered to start a new cluster, but " +
           holder.id +
           " holds the data of an existing cluster. If that cluster still works, replace " +
           settings_.node_id + ". If that cluster is lost, start " + holder.id +
           " with an empty data directory";
  }
  if (holder.incarnation != 0) {
    return holder.id + " holds the data of an existing cluster, so " + settings_.node_id +
           " does not form a new one. If most members have lost their data, run `kvctl cluster "
           "promote " +
           holder.id + " --force` on " + holder.id + ". To discard its data instead, " + discard;
  }
  if (holder.details && holder.details->is_seed && !settings_.is_seed) {
    return "waiting for " + holder.id + " to form the cluster from its restored data";
  }
  return holder.id +
         " already holds data that would be discarded if this node formed the cluster; " +
         (settings_.is_seed ? "" : "run `kvctl cluster form`, set `leader` to its id, or ") +
         discard;
}

void Formation::warn_of_conflict(std::vector<std::string>& warnings) {
  if (const std::string current = conflict(); current != logged_conflict_) {
    logged_conflict_ = current;
    if (!current.empty()) warnings.push_back(current);
  }
}

std::string Formation::awaited() const {
  return "waiting for the other nodes to form a new cluster" +
         (missing_.empty() ? "" : "; not connected to " + missing_) +
         (settings_.is_seed
              ? "; start each peer with an empty data directory, or remove it from the peers option"
                " and restart this node"
              : "");
}

}  // namespace kvhost::leader_follower
