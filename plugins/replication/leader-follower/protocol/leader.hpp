// The leader role: puts writes into the log, commits what W nodes have stored, and serves reads.
//
// It has three parts with their own state: the streams to the followers, the rounds for
// linearizable reads, and the membership changes. A leader serves requests only after it has
// committed the first entry of its epoch.
//
// Threads:   one.
// Lifetime:  one epoch. Call step_down() before destroying it, so that every request gets its
//            answer. Borrows its constructor's arguments.
// Errors:    a request that cannot be served is answered with the reason.
#pragma once

#include <string>

#include "protocol/member_changes.hpp"
#include "protocol/read_rounds.hpp"
#include "protocol/requests.hpp"

namespace kvhost::leader_follower {

class Leader {
 public:
  // Appends the first entry of `leadership.epoch`, which enough nodes must have promised.
  Leader(const ReplicaSettings& settings, Storage& storage, ReplicaLog& log, Peers& peers,
         const Applier& applier, Retention& retention, Leadership& leadership, Nanos now,
         Actions& out);
  Leader(const Leader&) = delete;
  Leader& operator=(const Leader&) = delete;

  Replicator& replicator() { return replicator_; }
  const Replicator& replicator() const { return replicator_; }
  ReadRounds& reads() { return reads_; }
  MemberChanges& changes() { return changes_; }
  const MemberChanges& changes() const { return changes_; }

  Epoch epoch() const { return epoch_; }
  bool is_serving() const { return log_.commit_index() >= first_of_epoch_; }
  // Why this leader does not serve writes; empty if it does.
  std::string obstacle(Nanos now) const;
  // Describes a checkpoint of the state at `index`, if the log contains that index.
  std::optional<CheckpointOffer> offer_at(uint64_t index) const;

  // Starts or refuses a request. Returns false if the request has to wait.
  bool begin(Held& held, Nanos now, Actions& out);
  // Returns true if the leader has just committed its first entry.
  bool advance_commit(Actions& out);
  void tick(Nanos now, Actions& out);
  // The state machine has stopped applying entries.
  void on_stall(Actions& out);
  void step_down(Actions& out);

 private:
  void order_batches(Held& held, Nanos now, Actions& out);
  bool has_acknowledged_writes() const;

  const ReplicaSettings& settings_;
  Storage& storage_;
  ReplicaLog& log_;
  const Peers& peers_;
  const Applier& applier_;
  ReplicaCounters& counters_;

  const Epoch epoch_;
  const uint64_t first_of_epoch_;  // the leader's own first entry
  Nanos last_ordered_;
  Replicator replicator_;
  ReadRounds reads_;
  MemberChanges changes_;
};

}  // namespace kvhost::leader_follower
