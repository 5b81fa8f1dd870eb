// The follower role: appends the leader's entries to the log and acknowledges them.
//
// A node that knows no leader is a follower too.
//
// Threads:   one.
// Lifetime:  until the node becomes a candidate or the leader. Borrows its constructor's arguments.
// Errors:    on_append() returns CORRUPTION if the logs have diverged. The node must then stop.
#pragma once

#include "protocol/voter.hpp"

namespace kvhost::leader_follower {

class Follower {
 public:
  Follower(const ReplicaSettings& settings, Storage& storage, ReplicaLog& log, Peers& peers,
           const Applier& applier, const Voter& voter, Leadership& leadership)
      : settings_(settings),
        storage_(storage),
        state_(storage.state()),
        log_(log),
        peers_(peers),
        applier_(applier),
        voter_(voter),
        leadership_(leadership) {}

  // Returns 0 if no leader is known.
  NodeKey leader() const { return leader_; }
  // The commit index in the leader's last message, or 0 if no leader is known.
  uint64_t leader_commit() const { return leader_ != 0 ? leader_commit_ : 0; }
  void forget_leader() { leader_ = 0; }
  // Like forget_leader(), and starts the wait after which a former leader resumes.
  void lose_leader(Nanos now, Actions& out);
  void tick(Nanos now, Actions& out);

  // The message's epoch must not be below the promised one.
  Status on_append(NodeKey from, Append& message, Nanos now, Actions& out);
  // More entries are durable, so the leader is owed an acknowledgement.
  void entries_durable() { owes_ack_ = true; }
  void acknowledge(Actions& out);
  // A checkpoint has replaced the log, or its beginning.
  void finish_install(Nanos now, Actions& out);

 private:
  void follow(NodeKey leader, Epoch epoch, Nanos now, Actions& out);
  bool asks_for_rebuild(NodeKey leader, const Append& message, Nanos now, Actions& out);

  const ReplicaSettings& settings_;
  Storage& storage_;
  HardState& state_;
  ReplicaLog& log_;
  Peers& peers_;
  const Applier& applier_;
  const Voter& voter_;
  Leadership& leadership_;

  NodeKey leader_ = 0;
  Nanos leader_heard_ = 0;
  uint64_t leader_commit_ = 0;
  uint64_t verified_ = 0;  // as the leader of this epoch has it
  bool owes_ack_ = false;
  uint64_t ack_echo_ns_ = 0;
  Nanos next_rebuild_ask_ = 0;
};

}  // namespace kvhost::leader_follower
