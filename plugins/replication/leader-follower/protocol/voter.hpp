// Answers the questions that a node gets in any role: requests for a grant, for its log and for its
// promise. It also rejects appends.
//
// `Roles` makes the promise itself, because a promise can end the current role. This class
// sends a reply that depends on the promise only when the promise is durable.
//
// Threads:   one.
// Lifetime:  that of the Replica, because a reply can wait for the disk while the role changes.
// Errors:    a refusal carries its reason to the candidate.
#pragma once

#include <map>
#include <string>
#include <utility>
#include <vector>

#include "protocol/applier.hpp"
#include "protocol/leadership.hpp"

namespace kvhost::leader_follower {

class Voter {
 public:
  Voter(const ReplicaSettings& settings, Storage& storage, const ReplicaLog& log,
        const Peers& peers, const Applier& applier, const Leadership& leadership)
      : settings_(settings),
        storage_(storage),
        state_(storage.state()),
        log_(log),
        peers_(peers),
        applier_(applier),
        leadership_(leadership) {}

  // Rejects an append. The leader should try the index `hint` next.
  void reject(NodeKey to, const Append& message, uint64_t hint, Actions& out) const;
  // Rejects an append from a leader that has been replaced.
  void reject_stale(NodeKey to, Append message, Nanos now, Actions& out);
  // Sends a refusal and returns true, unless the request may be granted. `leader` is the leader
  // that this node knows, or 0.
  bool refuses_grant(NodeKey from, const GrantAsk& message, NodeKey leader, Actions& out) const;
  void grant(NodeKey to, Epoch epoch, Nanos now, Actions& out);
  void on_fetch_ask(NodeKey from, const FetchAsk& message, Actions& out);
  // Takes the entries if `ticket` belongs to a read that on_fetch_ask() has started.
  void log_read(uint64_t ticket, std::vector<Entry>& entries, Actions& out);
  void on_position_ask(NodeKey from, const PositionAsk& message, Nanos now, Actions& out);

 private:
  const ReplicaSettings& settings_;
  Storage& storage_;
  const HardState& state_;
  const ReplicaLog& log_;
  const Peers& peers_;
  const Applier& applier_;
  const Leadership& leadership_;
  std::map<uint64_t, std::pair<NodeKey, FetchReply>> fetches_;  // by the ticket of their read
};

}  // namespace kvhost::leader_follower
