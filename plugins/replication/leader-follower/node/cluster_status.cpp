// What a ClusterNode tells about itself: the status that the host shows, and the leader's address.
#include <algorithm>
#include <boost/json.hpp>
#include <utility>

#include "node/cluster_node.hpp"
#include "protocol/host_contact.hpp"

namespace kvhost::leader_follower {
namespace {

namespace json = boost::json;

const char* role_name(uint32_t role) {
  constexpr const char* kNames[] = {"none", "leader", "follower", "candidate", "learner"};
  return kNames[role];
}

json::object peer_json(const Replica& replica, const Member& member, const Mesh& mesh,
                       const Transfers& transfers) {
  json::object one{{"id", member.id}, {"address", member.address}};
  const auto at = replica.peers().find(member.key());
  const bool is_connected = at != replica.peers().end() && at->second.is_up;
  one["connected"] = is_connected;
  if (replica.role() == Role::kLeader && at != replica.peers().end()) {
    const Peer& peer = at->second;
    const uint64_t last = replica.log().last_index();
    const uint64_t match = replica.match_index(member.key());
    one["match_index"] = match;
    one["applied_index"] = peer.applied;
    one["lag"] = last - std::min(last, match);
    one["rtt_seconds"] = static_cast<double>(peer.round_trip_ns) / 1e9;
    if (peer.awaits_checkpoint) one["state"] = "checkpoint";
    if (peer.is_learner) one["state"] = "joining";
  } else if (is_connected && at->second.is_newcomer()) {
    one["state"] = "joining";
  }
  const std::string problem =
      is_connected ? transfers.problem_of(member.key()) : mesh.problem_of(member.id);
  if (!is_connected || !problem.empty()) one["problem"] = problem;
  return one;
}

}  // namespace

void ClusterNode::publish_indexes() {
  last_batch_index_ = replica_->last_batch_index();
  last_index_ = replica_->log().last_index();
  commit_index_ = replica_->commit_index();
}

void ClusterNode::refresh_view() {
  last_view_ = now();
  const Replica& replica = *replica_;
  is_linearizable_ = replica.reads_are_linearizable();
  // Another member may have been promoted, of which a failed node learns nothing.
  const uint32_t role = failure_.is_ok() ? role_number(replica) : uint32_t{KVH_ROLE_FOLLOWER};
  const bool has_leader = replica.leader() != 0;
  json::object view;
  view["cluster_id"] = options_.cluster_id;
  view["role"] = failure_.is_ok() ? role_name(role) : "failed";
  view["member"] = replica.is_member();
  view["serving"] = replica.is_serving();
  view["term"] = replica.epoch().counter;
  view["leader"] = has_leader ? replica.name_of(replica.leader()) : "";
  view["incarnation"] = replica.state().incarnation;
  view["applied_index"] = replica.applied_index();
  view["leader_commit_index"] = replica.leader_commit_index();
  view["durable_index"] = replica.durable_index();
  view["first_index"] = replica.log().base().index + 1;
  view["log_bytes"] = replica.log().total_bytes();
  view["write_quorum"] = replica.members().write_quorum();
  view["is_write_quorum_fixed"] = replica.members().chosen_write_quorum != 0;
  view["read_quorum"] = replica.members().read_quorum();
  view["quorum_failures"] = replica.counters().quorum_failures;
  view["leader_changes"] = replica.counters().leader_changes;
  view["promotions"] = replica.counters().promotions;
  view["snapshots_sent"] = transfers_->sent();
  view["snapshots_received"] = transfers_->received();
  StrategyView typed = view_of(replica, last_view_);
  typed.erased_through = erasure_->erased_through();
  if (std::string key = transfers_->obstacle(); !key.empty()) typed.obstacle = std::move(key);
  std::string obstacle = failure_.is_ok() ? typed.obstacle : failure_.message();
  typed.address = mesh_->address();
  for (StrategyView::Peer& peer : typed.peers) {
    peer.problem =
        peer.is_connected ? transfers_->problem_of(node_key(peer.id)) : mesh_->problem_of(peer.id);
  }
  typed.cluster = options_.cluster_id;
  view["serves_reads"] = typed.serves_reads = obstacle.empty();
  if (obstacle.empty()) obstacle = check_room().message();
  typed.obstacle = obstacle;
  if (!failure_.is_ok() && failure_.code() != StatusCode::ENCRYPTION_KEY_MISSING) {
    typed.corruption = failure_.message();
  }
  if (!obstacle.empty()) view["obstacle"] = obstacle;
  if (replica.role() == Role::kLeader) view["lacks_quorum"] = replica.lacks_quorum(last_view_);
  if (replica.is_corrupt()) view["corruption"] = replica.corruption().message();
  json::array peers;
  for (const auto& member : replica.targets()) {
    peers.push_back(peer_json(replica, member, *mesh_, *transfers_));
  }
  view["peers"] = std::move(peers);
  if (json::array rivals = rivals_.to_json(last_view_); !rivals.empty())
    view["rivals"] = std::move(rivals);
  view["listen"] = mesh_->address();

  std::optional<std::string> hint;
  if (replica.leader() == replica.self()) {
    if (failure_.is_ok()) hint = options_.advertise;
  } else if (has_leader) {
    const auto at = replica.peers().find(replica.leader());
    if (at != replica.peers().end()) hint = at->second.hello.advertise;
  }
  if (hint && hint->empty()) hint.reset();
  {
    const std::lock_guard lock(view_mutex_);
    status_ = std::move(view);
    view_ = std::move(typed);
    leader_hint_ = hint;
  }
  if (role != told_role_ || hint != told_hint_) {
    told_role_ = role;
    told_hint_ = hint;
    machine_.role_changed(role, hint.value_or(""));
  }
}

std::string ClusterNode::status() const {
  const std::lock_guard lock(view_mutex_);
  if (status_.empty()) return "{}";
  // The rest of the view may be a little old, but these must include every acknowledged write.
  json::object view{{"last_batch_index", last_batch_index_.load()},
                    {"commit_index", commit_index_.load()},
                    {"last_index", last_index_.load()}};
  for (const auto& member : status_) view.emplace(member.key(), member.value());
  return json::serialize(view);
}

StrategyView ClusterNode::strategy_view() const {
  const std::lock_guard lock(view_mutex_);
  StrategyView view = view_;
  view.last_batch_index = last_batch_index_;
  view.commit_index = commit_index_;
  view.last_index = last_index_;
  return view;
}

std::optional<std::string> ClusterNode::leader_hint() const {
  const std::lock_guard lock(view_mutex_);
  return leader_hint_;
}

}  // namespace kvhost::leader_follower
