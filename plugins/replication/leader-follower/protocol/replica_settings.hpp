// What a Replica is told once, and what it finds at its start.
//
// Threads:   values.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "protocol/entry.hpp"
#include "protocol/hard_state.hpp"
#include "protocol/members.hpp"

namespace kvhost::leader_follower {

struct ReplicaSettings {
  std::string node_id;
  Members members;  // as the file lists them, this node included
  NodeKey first_leader = 0;      // the option `leader`
  bool is_first_leader = false;  // and it needs no command to form the cluster
  // The operator has chosen this node's data as the start of a new cluster.
  bool is_seed = false;
  // This empty node takes the place of a member, which must first be removed.
  bool is_rejoining = false;
  bool forwards = true;
  bool can_checkpoint = true;
  uint64_t data_version = 0;  // as in PeerHello

  Nanos heartbeat = 100 * kMillisecond;
  // A peer that was silent for so long does not count as reachable.
  Nanos peer_timeout = 2 * kSecond;
  // What was sent and not answered for so long is sent again.
  Nanos resend_after = 2 * kSecond;
  // The last leader waits so long for a successor that was promised something, then resumes.
  Nanos resume_delay = 1 * kSecond;
  // Requests wait so long for a leader before they are refused.
  Nanos hold_limit = 1 * kSecond;
  Nanos tick_interval = 10 * kSecond;
  Nanos promotion_timeout = 10 * kSecond;

  uint64_t max_append_bytes = uint64_t{1} << 20;
  uint64_t window_bytes = uint64_t{16} << 20;
  uint64_t max_waiting_bytes = uint64_t{256} << 20;  // ordered and not applied
  uint64_t memory_bytes = uint64_t{64} << 20;        // of entries kept for followers
  uint64_t retain_min_bytes = uint64_t{64} << 20;
  uint64_t retain_max_bytes = uint64_t{1} << 30;

  // The stamp for what this node orders.
  std::function<uint64_t()> now_ms;
  // What the state has applied of this life of the cluster, as of now.
  std::function<uint64_t()> applied;
  // The bytes that are waiting to be written to the connection with a peer.
  std::function<uint64_t(NodeKey)> queued_bytes;
  // Whether a checkpoint of this node may replace corrupt tables now. Unset, it always may.
  std::function<bool(const std::string& id)> may_rebuild_from;
  // Whether the host has found that the log may lack acknowledged entries. It may be empty.
  std::function<bool()> is_rolled_back;
  uint64_t seed = 1;

  // The file comes before the log, so that a member can move by a change of the files.
  std::string address_of(const Member& member) const {
    const Member* const listed = members.find(member.key());
    return listed != nullptr ? listed->address : member.address;
  }
};

struct Recovered {
  HardState state;
  std::vector<Entry> entries;  // from the base on
  uint64_t applied = 0;
  // This start has recorded a common base that names this node as the leader.
  bool leads_base = false;
};

// The part of a greeting that a node of feature level 1 neither sends nor reads.
struct PeerDetails {
  bool is_seed = false;
  bool is_corrupt = false;  // its tables are corrupt, so it cannot send a checkpoint
  LogPosition last;
  LogPosition committed;
  std::vector<NodeKey> members;  // as of `committed`; empty if it belongs to no cluster
  // The cluster that the node would form. Empty if it has one, or lacks the command `form`.
  std::string configured_ids;
  NodeKey first_leader = 0;
  // Whether it follows a leader, or leads a quorum. Releases before 0.5.0 do not say.
  std::optional<bool> has_leader = std::nullopt;
  // As a leader, it sends a checkpoint on request, and keeps sending entries. Since 0.6.0.
  bool serves_rebuilds = false;
  bool is_rejoining = false;  // as in ReplicaSettings. Since 0.6.0.
  bool accepts_pieces = false;  // as in wire/outbox.hpp. Since 0.6.0.
};

// What a peer says of itself when a link is made.
struct PeerHello {
  std::string id;
  uint64_t identity = 0;
  uint64_t incarnation = 0;  // 0: it belongs to no cluster yet
  std::string advertise;     // where clients reach it
  // The newest version in its state; 0: nothing was ever written there.
  uint64_t data_version = 0;
  std::optional<PeerDetails> details = std::nullopt;

  bool is_corrupt() const { return details && details->is_corrupt; }
  NodeKey key() const { return node_key(id); }
};

}  // namespace kvhost::leader_follower
