// The leader's linearizable reads.
//
// In a round, the leader asks R nodes which epoch they have promised. If none has promised a later
// one, no later leader has acknowledged a write, because that takes the promises of W nodes. One
// round serves all reads that arrived before it began.
//
// Threads:   one.
// Lifetime:  that of the Leader, which refuses the waiting reads before it steps down. Borrows its
//            constructor's arguments.
// Errors:    a read that misses its deadline is answered with NO_QUORUM.
#pragma once

#include <deque>
#include <optional>
#include <set>

#include "protocol/applier.hpp"
#include "protocol/leadership.hpp"

namespace kvhost::leader_follower {

class ReadRounds {
 public:
  // `first_of_epoch` is the index of the leader's first entry.
  ReadRounds(const ReplicaSettings& settings, const ReplicaLog& log, const Peers& peers,
             const Applier& applier, Leadership& leadership, uint64_t first_of_epoch)
      : settings_(settings),
        log_(log),
        peers_(peers),
        applier_(applier),
        leadership_(leadership),
        first_of_epoch_(first_of_epoch) {}

  // The index that a read must wait for if it begins now.
  uint64_t acknowledged_index() const;
  void add(Origin origin, Nanos deadline) {
    readings_.push_back({origin, deadline, leadership_.next_round, std::nullopt});
  }
  // Starts, repeats or completes a round.
  void ask_positions(Nanos now, Actions& out);
  void on_position_reply(NodeKey from, const PositionReply& message);
  // Answers the reads whose round is complete and whose index is applied.
  void serve_reads(Actions& out);
  void refuse_reads(const Status& status, Actions& out);
  void tick(Nanos now, Actions& out);

 private:
  struct Reading {
    Origin origin;
    Nanos deadline = 0;
    uint64_t round = 0;               // the first round that began after it came
    std::optional<uint64_t> awaited;  // to be applied first, once that round is over
  };
  struct Round {
    uint64_t number = 0;
    Nanos asked = 0;
    uint64_t index = 0;         // what had been acknowledged when it began
    std::set<NodeKey> answers;  // nobody of them has promised more
  };

  bool has_read_quorum() const;

  const ReplicaSettings& settings_;
  const ReplicaLog& log_;
  const Peers& peers_;
  const Applier& applier_;
  Leadership& leadership_;
  const uint64_t first_of_epoch_;
  std::deque<Reading> readings_;
  std::optional<Round> round_;
};

}  // namespace kvhost::leader_follower
