#include "protocol/peers.hpp"

#include <algorithm>
#include <utility>

#include "kvhost/shell_text.hpp"

namespace kvhost::leader_follower {
namespace {

// Between two attempts to bring a peer up to date by a checkpoint.
constexpr Nanos kCheckpointPause = 500 * kMillisecond;
// The pause doubles up to this many times while the attempts fail.
constexpr uint32_t kMostDoublings = 5;

}  // namespace

Peer* Peers::find(NodeKey key) {
  const auto at = peers_.find(key);
  return at == peers_.end() ? nullptr : &at->second;
}

const Peer* Peers::find(NodeKey key) const {
  const auto at = peers_.find(key);
  return at == peers_.end() ? nullptr : &at->second;
}

std::string Peers::name_of(NodeKey key) const {
  if (key == self_) return settings_.node_id;
  if (const Member* member = log_.members().find(key)) return member->id;
  const auto at = peers_.find(key);
  if (at != peers_.end() && !at->second.hello.id.empty()) return at->second.hello.id;
  return key == 0 ? "nobody" : "an unknown node";
}

bool Peers::is_usable(NodeKey key) const {
  const Peer* const peer = find(key);
  return peer != nullptr && peer->is_usable;
}

bool Peers::is_heard(NodeKey key, Nanos now) const {
  const Peer* const peer = find(key);
  return peer != nullptr && peer->is_usable && now - peer->last_heard <= settings_.peer_timeout;
}

uint32_t Peers::count_heard(const Members& members, Nanos now) const {
  uint32_t count = 0;
  for (const auto& member : members.nodes) {
    if (member.key() == self_ || is_heard(member.key(), now)) ++count;
  }
  return count;
}

bool Peers::is_reachable(const Members& members, Nanos now) const {
  return count_heard(members, now) >= members.write_quorum();
}

bool Peers::has_write_quorum(Nanos now) const {
  if (!log_.is_changing()) return is_reachable(log_.members(), now);
  return std::ranges::all_of(log_.deciding(),
                             [&](const Members* members) { return is_reachable(*members, now); });
}

// ---- links

PeerHello Peers::own_hello(const std::string& advertise, bool is_corrupt) const {
  PeerDetails details;
  details.is_seed = storage_.is_fresh() && settings_.is_seed;
  details.is_corrupt = is_corrupt;
  details.serves_rebuilds = true;
  details.accepts_pieces = true;
  details.is_rejoining = storage_.is_fresh() && settings_.is_rejoining;
  details.last = log_.last();
  if (storage_.is_fresh()) {
    details.configured_ids = settings_.members.ids();
    details.first_leader = settings_.first_leader;
  }
  if (const auto epoch = log_.epoch_at(log_.commit_index()); epoch && !storage_.is_fresh()) {
    details.committed = {*epoch, log_.commit_index()};
    for (const Member& member : log_.members_at(log_.commit_index()).nodes) {
      details.members.push_back(member.key());
    }
  }
  return {settings_.node_id, state_.identity,        state_.incarnation,
          advertise,         settings_.data_version, std::move(details)};
}

// Such a peer may have joined, or replaced another node, in entries that this node has not seen.
bool Peers::is_ahead(const PeerHello& hello) const {
  return hello.incarnation == state_.incarnation && hello.details &&
         hello.details->last > log_.last();
}

bool Peers::is_welcome(const PeerHello& hello, NodeKey leader) const {
  const auto peer = peers_.find(hello.key());
  if (log_.decides(hello.key()) || (peer != peers_.end() && peer->second.is_learner)) return true;
  if (hello.incarnation == 0) return false;
  // The configuration file of a node that has not joined may predate the current members.
  if (storage_.is_fresh() || hello.key() == leader || is_ahead(hello)) return true;
  // A level 1 node does not report its position. Only a node without a leader can be out of date.
  return !hello.details && hello.incarnation == state_.incarnation && leader == 0;
}

Status Peers::admit(const PeerHello& hello, NodeKey leader) const {
  const NodeKey key = hello.key();
  if (key == self_) {
    return {StatusCode::CONFLICT, "two nodes have the id \"" + hello.id +
                                      "\": give each node of the cluster its own [node] id"};
  }
  const auto peer = peers_.find(key);
  if (hello.incarnation != 0 && state_.incarnation != 0 &&
      hello.incarnation != state_.incarnation) {
    return {StatusCode::CONFLICT,
            "\"" + hello.id + "\" and " + settings_.node_id +
                " belong to different clusters with the same cluster_id, because the cluster was "
                "formed again or a node was promoted with --force. Decide whose data to discard, "
                "and restart that node with an empty data directory"};
  }
  if (!is_welcome(hello, leader)) {
    return {StatusCode::NOT_SUPPORTED, "\"" + hello.id +
                                           "\" is not a member of the cluster according to " +
                                           settings_.node_id + ": add it with `kvctl cluster add`"};
  }
  if (hello.incarnation == 0 && hello.data_version != 0 && state_.incarnation != 0) {
    return {
        StatusCode::CONFLICT,
        "\"" + hello.id +
            "\" holds data from outside this cluster. To discard that data and let the node "
            "join, start it with an empty data directory. Only to give up the cluster's data for "
            "it, move the other nodes' directories aside instead, and run `kvctl cluster form`"};
  }
  const auto known = state_.known.find(key);
  // Who was replaced while this node was away has joined by a leader's checkpoint; one that has not
  // joined may have lost what it had acknowledged.
  const bool has_joined = hello.incarnation != 0 && hello.incarnation == state_.incarnation;
  const bool may_differ =
      known != state_.known.end() && has_joined && (known->second == 0 || is_ahead(hello));
  // A node that has itself just joined has no record of the old directory.
  const bool is_emptied =
      hello.details && hello.details->is_rejoining && !storage_.is_fresh() && log_.decides(key);
  if (is_emptied ||
      (known != state_.known.end() && known->second != hello.identity && !may_differ)) {
    return {
        StatusCode::CONFLICT,
        "\"" + hello.id +
            "\" has a different data directory than before: either it lost its data, or two "
            "nodes share its id. To replace a lost node, run `kvctl cluster replace " +
            shell_word(hello.id) + " --address HOST:PORT`" +
            (leader != 0 ? ""
                         : " once there is a leader. If you are restoring or recovering the "
                           "cluster on another node, restart " +
                               settings_.node_id + " with its data directory moved aside instead")};
  }
  if (peer != peers_.end() && peer->second.is_up && peer->second.hello.identity != hello.identity) {
    return {StatusCode::CONFLICT, "two nodes have the id \"" + hello.id + "\""};
  }
  return {};
}

bool Peers::learns_of_removal(const PeerHello& hello, Actions& out) {
  if (hello.incarnation != state_.incarnation || !hello.details || !log_.is_member()) return false;
  const PeerDetails& details = *hello.details;
  // A log that covers the peer's position knows that membership, and any later one.
  if (details.members.empty() || log_.covers(details.committed) ||
      std::find(details.members.begin(), details.members.end(), self_) != details.members.end()) {
    return false;
  }
  state_.removed_at = details.committed;
  storage_.put_state(out);
  out.warnings.push_back(hello.id + " reports that " + settings_.node_id +
                         " was removed from the cluster; this node no longer serves requests");
  return true;
}

void Peers::up(const PeerHello& hello, Nanos now, Actions& out) {
  const NodeKey key = hello.key();
  Peer& peer = peers_[key];
  const bool is_learner = peer.is_learner;
  const bool is_being_recorded = peer.is_being_recorded && peer.hello.identity == hello.identity;
  peer = Peer{};
  peer.is_learner = is_learner;
  peer.is_being_recorded = is_being_recorded;
  peer.hello = hello;
  peer.is_up = true;
  peer.last_heard = now;
  const bool is_ours = hello.incarnation != 0 && hello.incarnation == state_.incarnation;
  if (is_ours && (is_learner || log_.decides(key)) && remember(peer)) {
    peer.is_being_recorded = true;
    storage_.after(storage_.put_state(out),
                   [this, &peer, identity = hello.identity](Nanos, Actions&) {
                     if (peer.hello.identity != identity) return;
                     peer.is_being_recorded = false;
                     peer.is_usable = peer.is_up && peer.hello.incarnation == state_.incarnation;
                   });
  }
  peer.is_usable = is_ours && !peer.is_being_recorded;
}

void Peers::down(NodeKey key) {
  if (Peer* const peer = find(key)) peer->is_up = peer->is_usable = false;
}

void Peers::reconnect(Actions& out) {
  for (auto& [key, peer] : peers_) peer.is_usable = peer.is_up = false;
  out.greet_anew = true;
}

// Between a member and a node that has not joined yet promises count, and nothing else.
bool Peers::counts(const Peer& peer, const Message& message) const {
  if (peer.is_usable) return true;
  if (storage_.is_fresh() == peer.is_newcomer()) return false;
  return storage_.is_fresh()
             ? std::holds_alternative<Append>(message) || std::holds_alternative<GrantAsk>(message)
             : std::holds_alternative<AppendReply>(message) ||
                   std::holds_alternative<GrantReply>(message);
}

void Peers::checkpoint_ended(NodeKey key, const Status& outcome, Nanos now) {
  Peer* const peer = find(key);
  if (peer == nullptr || !(peer->awaits_checkpoint || peer->is_rebuilding)) return;
  peer->awaits_checkpoint = peer->is_rebuilding = false;
  uint32_t& failures = peer->failed_checkpoints;
  peer->not_before = now + (kCheckpointPause << std::min(failures, kMostDoublings));
  failures = outcome.is_ok() ? 0 : failures + 1;
}

// ---- identities

// True when the peer came with another data directory, or never before.
bool Peers::remember(const Peer& peer) {
  const uint64_t identity = peer.hello.identity;
  return std::exchange(state_.known[peer.hello.key()], identity) != identity;
}

// Whoever was removed may come back with another data directory: every node must take it then, or
// those that are left could not agree without the leader.
void Peers::settle_known(const Entry& change, Actions& out) {
  const auto members = Members::decode(change.body());
  if (!members) return;
  const auto before = state_.known;
  std::erase_if(state_.known, [&](const auto& known) {
    return !members->contains(known.first) && !log_.decides(known.first);
  });
  for (auto& [key, identity] : state_.known) {
    // Added again since, as the rest of the log tells. It may have been replaced in between, or
    // this entry is applied anew after a start: whoever has joined is taken, an emptied one is not.
    // A record from before its addition can stem from an earlier attempt that was never committed.
    const bool is_added = change.index > 1 && !log_.members_at(change.index - 1).contains(key);
    if (!members->contains(key) || is_added) identity = 0;
  }
  for (const auto& [key, peer] : peers_) {
    if (peer.is_usable && log_.decides(key)) remember(peer);
  }
  if (state_.known != before) storage_.put_state(out);
}

}  // namespace kvhost::leader_follower
