// Transfers the leadership to another member, on request or because the leader's data is corrupt.
//
// The leader holds new requests for a moment so that the target can get the whole log, and then
// tells the target to promote itself.
//
// Threads:   one.
// Lifetime:  that of the Replica: a transfer starts on the leader, but it ends only when that node
//            follows the target. Borrows its constructor's arguments.
// Errors:    every start() ends in one Answer.
#pragma once

#include <optional>

#include "protocol/leader.hpp"

namespace kvhost::leader_follower {

class Handover {
 public:
  Handover(const ReplicaSettings& settings, const ReplicaLog& log, const Peers& peers,
           const Applier& applier)
      : settings_(settings), log_(log), peers_(peers), applier_(applier) {}

  bool is_active() const { return transfer_.has_value(); }
  bool holds_requests() const { return transfer_ && transfer_->held_since != 0; }

  // Requires a leader that is serving.
  void start(const Leader& leader, Origin origin, NodeKey to, Nanos now, Actions& out);
  // If this node's data is corrupt, starts a transfer to the most advanced healthy follower.
  void start_if_corrupt(const Leader& leader, Nanos now, Actions& out);
  void tick_as_leader(const Leader& leader, Nanos now, Actions& out);
  // `leader` is the leader that this node knows, or 0.
  void tick_deposed(NodeKey leader, Nanos now, Actions& out);

 private:
  struct Transfer {
    Origin origin;
    NodeKey to = 0;
    Nanos deadline = 0;
    // New requests wait since then, so that the other can have everything; 0: they do not.
    Nanos held_since = 0;
    Nanos not_before = 0;  // hold them again
    Nanos asked = 0;
    bool is_deposed = false;
  };

  void hold_for_transfer(const Replicator& replicator, Nanos now);
  void end(const Status& status, Actions& out);

  const ReplicaSettings& settings_;
  const ReplicaLog& log_;
  const Peers& peers_;
  const Applier& applier_;
  std::optional<Transfer> transfer_;
  Nanos next_handover_ = 0;
  Nanos pause_ = 0;
};

}  // namespace kvhost::leader_follower
