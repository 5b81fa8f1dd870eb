// The other nodes: which of them may connect, which are connected, and what is known about them.
//
// This class also maintains the identities of their data directories in HardState::known, by which
// a node notices that a peer has lost its data.
//
// Threads:   one.
// Lifetime:  borrows the settings, the storage and the log. A peer is never forgotten.
// Errors:    admit() returns NOT_SUPPORTED or CONFLICT, with a message that both sides log.
#pragma once

#include <map>
#include <set>
#include <string>

#include "protocol/replica_log.hpp"

namespace kvhost::leader_follower {

// What this node knows about a peer, whatever its own role is. A new link resets all but
// `is_learner` and `is_being_recorded`.
struct Peer {
  PeerHello hello;
  bool is_up = false;
  bool is_usable = false;  // its identity is recorded: what it says counts
  bool is_learner = false;
  bool is_being_recorded = false;  // its identity is on its way to the disk
  Nanos last_heard = 0;
  Nanos round_trip_ns = 0;
  uint64_t applied = 0;
  bool has_our_ack = false;          // this node has acknowledged entries on the current link
  std::set<uint64_t> seen_requests;  // forwarded by it

  // The transfer of a checkpoint can outlast the leadership of its sender.
  bool awaits_checkpoint = false;
  bool is_rebuilding = false;  // it gets a checkpoint beside the entries
  Nanos not_before = 0;        // another checkpoint
  uint32_t failed_checkpoints = 0;

  // It belongs to no cluster yet.
  bool is_newcomer() const { return is_up && hello.incarnation == 0; }
};

class Peers {
 public:
  Peers(const ReplicaSettings& settings, Storage& storage, const ReplicaLog& log)
      : settings_(settings),
        self_(node_key(settings.node_id)),
        storage_(storage),
        state_(storage.state()),
        log_(log) {}

  NodeKey self() const { return self_; }
  std::map<NodeKey, Peer>& all() { return peers_; }
  const std::map<NodeKey, Peer>& all() const { return peers_; }
  // Returns null for an unknown node.
  Peer* find(NodeKey key);
  const Peer* find(NodeKey key) const;
  std::string name_of(NodeKey key) const;
  bool is_usable(NodeKey key) const;
  // Whether the peer is usable and has sent a message within `peer_timeout`.
  bool is_heard(NodeKey key, Nanos now) const;
  // Both count this node. `members` are reachable if a write quorum of them is heard.
  uint32_t count_heard(const Members& members, Nanos now) const;
  bool is_reachable(const Members& members, Nanos now) const;
  // During a change of the members, a write needs a quorum of the old ones too.
  bool has_write_quorum(Nanos now) const;
  bool is_congested(NodeKey peer) const {
    return settings_.queued_bytes && settings_.queued_bytes(peer) >= settings_.window_bytes;
  }
  // Whether so much waits for the link that a heartbeat behind it could be late.
  bool has_backlog(NodeKey peer) const {
    constexpr uint64_t kBacklogBytes = 64 << 10;
    return settings_.queued_bytes && settings_.queued_bytes(peer) > kBacklogBytes;
  }

  // ---- links; `leader` is the leader that this node knows, or 0
  PeerHello own_hello(const std::string& advertise, bool is_corrupt) const;
  bool is_welcome(const PeerHello& hello, NodeKey leader) const;
  Status admit(const PeerHello& hello, NodeKey leader) const;
  // Whether a greeting shows that this node was removed. If so, the removal is stored.
  bool learns_of_removal(const PeerHello& hello, Actions& out);
  void up(const PeerHello& hello, Nanos now, Actions& out);
  void down(NodeKey key);
  // Asks for new greetings. The peers count as disconnected until then.
  void reconnect(Actions& out);
  // Whether a message from this peer may be handled.
  bool counts(const Peer& peer, const Message& message) const;
  // Sets the pause before the peer's next checkpoint.
  void checkpoint_ended(NodeKey key, const Status& outcome, Nanos now);

  // ---- identities
  bool remember(const Peer& peer);
  // Updates the identities when a membership entry is applied.
  void settle_known(const Entry& change, Actions& out);

 private:
  bool is_ahead(const PeerHello& hello) const;

  const ReplicaSettings& settings_;
  const NodeKey self_;
  Storage& storage_;
  HardState& state_;
  const ReplicaLog& log_;
  std::map<NodeKey, Peer> peers_;
};

}  // namespace kvhost::leader_follower
