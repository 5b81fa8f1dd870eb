// Decides when a node that belongs to no cluster may form a new one.
//
// The node must hear from every configured peer, or fail to reach it after all other conditions
// were met. A peer that holds data prevents the formation even if it refuses the link, and even
// after it has gone away.
//
// Threads:   one.
// Lifetime:  borrows the settings.
#pragma once

#include <map>
#include <set>
#include <string>
#include <vector>

#include "protocol/peers.hpp"

namespace kvhost::leader_follower {

class Formation {
 public:
  explicit Formation(const ReplicaSettings& settings) : settings_(settings) {}

  // Records a greeting, whether or not a link results from it.
  void greeted(const PeerHello& hello, Nanos now);
  // Records that a connection attempt, which began at `attempted`, found nobody listening.
  void unreachable(NodeKey peer, Nanos attempted);
  // Whether the node may form the cluster now, while it is connected to the peers in `linked`.
  bool is_ready(const std::set<NodeKey>& linked, Nanos now);
  // The node that the command `form` chooses, or 0 if an existing cluster has admitted this node.
  // Every peer must be linked and agree on the configuration, so all nodes choose the same one.
  Result<NodeKey> choose_founder(const Peers& peers, Nanos now) const;
  // Whether this node or one of its peers holds data.
  bool has_data() const {
    return settings_.data_version != 0 || settings_.is_seed || !holders_.empty();
  }
  // Names a peer whose data prevents the formation, and the remedy. Empty if there is none.
  std::string conflict() const;
  // Adds conflict() to `warnings` if it is new.
  void warn_of_conflict(std::vector<std::string>& warnings);
  // Names the peers that the formation is waiting for.
  std::string awaited() const;

 private:
  Status check_agrees(const Member& member, const Peer* peer) const;

  const ReplicaSettings& settings_;
  std::map<NodeKey, PeerHello> holders_;
  // The last node with data that has greeted this one although `peers` does not list it.
  std::string unlisted_holder_;
  Nanos unlisted_at_ = 0;
  // When each peer was last known to be empty or unreachable.
  std::map<NodeKey, Nanos> cleared_at_;
  Nanos quorum_since_ = 0;  // 0: too few empty peers are connected
  std::string missing_;
  std::string logged_conflict_;
};

}  // namespace kvhost::leader_follower
