// The leader's changes of the members and the quorums, one at a time.
//
// A new node first catches up as a learner, which counts in no quorum. The change is then appended
// to the log. When that entry is committed, the same membership is appended once more, and the
// operator gets the answer when the second entry is committed too.
//
// Threads:   one.
// Lifetime:  that of the Leader, which ends a change before it steps down. Borrows its
//            constructor's arguments.
// Errors:    every add() and remove() ends in one Answer.
#pragma once

#include <optional>
#include <string>

#include "protocol/replicator.hpp"

namespace kvhost::leader_follower {

class MemberChanges {
 public:
  MemberChanges(const ReplicaSettings& settings, Storage& storage, ReplicaLog& log, Peers& peers,
                const Applier& applier, Replicator& replicator, Epoch epoch)
      : settings_(settings),
        storage_(storage),
        log_(log),
        peers_(peers),
        applier_(applier),
        replicator_(replicator),
        epoch_(epoch) {}

  // The node that is being added or removed, or null.
  const Member* subject() const { return change_ ? &change_->member : nullptr; }

  // Both require a leader that is serving. `obstacle` is the message if it lacks a write quorum.
  void add(Origin origin, Member member, Nanos now, Actions& out);
  void remove(Origin origin, NodeKey member, const std::string& obstacle, Nanos now, Actions& out);
  // Fails the `add` of this node, if it is still catching up.
  void cancel_join(NodeKey member, const Status& why, Actions& out);
  void end_change(const Status& status, Actions& out);
  void order_members(const Members& members, Actions& out);
  void on_members_committed(Actions& out);
  void tick(bool is_serving, Nanos now, Actions& out);
  // A new node's deadline moves while its checkpoint makes progress.
  void checkpoint_began(NodeKey peer);
  void checkpoint_moves(NodeKey key, uint64_t bytes, Nanos now);

 private:
  struct Change {
    Origin origin;
    uint64_t index = 0;  // of its entry; 0: the new node is still catching up
    Member member;
    Nanos deadline = 0;
    // How far the new node has come at most.
    uint64_t match = 0;
    uint64_t copied_bytes = 0;  // of the copy under way
    uint32_t copies = 0;
    Nanos last_tick = 0;
  };

  std::string change_under_way() const;
  void adjust_quorums(Nanos now, Actions& out);

  const ReplicaSettings& settings_;
  Storage& storage_;
  ReplicaLog& log_;
  Peers& peers_;
  const Applier& applier_;
  Replicator& replicator_;
  const Epoch epoch_;
  std::optional<Change> change_;
};

}  // namespace kvhost::leader_follower
