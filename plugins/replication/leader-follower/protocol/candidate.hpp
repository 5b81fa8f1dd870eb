// The candidate role: collects P durable grants for one epoch, and copies the most advanced log
// among the nodes that gave them.
//
// A candidate does not change the node's role. Its methods return a Verdict, on which `Roles` acts.
//
// Threads:   one.
// Lifetime:  one epoch of one promotion. Borrows its constructor's arguments.
// Errors:    the Verdict says why a promotion cannot continue.
#pragma once

#include <map>
#include <string>

#include "protocol/leadership.hpp"
#include "protocol/peers.hpp"

namespace kvhost::leader_follower {

class Candidate {
 public:
  struct Verdict {
    enum Kind : uint8_t {
      kUndecided,
      kAwaitsJournal,  // call consider_grants() again when all writes so far are durable
      kWon,
      kOutbid,    // try again with an epoch above highest_counter()
      kRemoved,   // this node is not a member
      kLost,      // `why` is the answer for the operator
      kDiverged,  // `why` is the error of ReplicaLog::merge()
    };
    Kind kind = kUndecided;
    Status why = {};
  };

  // The candidate's epoch is the one that the node has just promised. `resume_of` is the epoch that
  // a former leader resumes, and is empty for any other promotion.
  Candidate(const ReplicaSettings& settings, Storage& storage, ReplicaLog& log, const Peers& peers,
            Leadership& leadership, Epoch resume_of)
      : settings_(settings),
        storage_(storage),
        state_(storage.state()),
        log_(log),
        peers_(peers),
        leadership_(leadership),
        epoch_(state_.promised),
        resume_of_(resume_of) {}

  Epoch epoch() const { return epoch_; }
  // The highest epoch counter that any reply has reported.
  uint64_t highest_counter() const;
  // The error for a promotion whose deadline has passed.
  Status timeout_error() const;

  void ask_for_grants(Nanos now, Actions& out);
  // Makes the next tick repeat the request.
  void peer_up() { asked_ = 0; }
  void tick(Nanos now, Actions& out);
  // The node's own promise is durable, so its own grant counts.
  Verdict on_promise_durable(Nanos now, Actions& out);
  Verdict on_grant_reply(NodeKey from, const GrantReply& message, Nanos now, Actions& out);
  Verdict on_fetch_reply(NodeKey from, FetchReply& message, Nanos now, Actions& out);
  Verdict consider_grants(Nanos now, Actions& out);

 private:
  bool has_grants() const;
  bool counts_newcomers() const;
  void fetch(Nanos now, Actions& out);

  const ReplicaSettings& settings_;
  Storage& storage_;
  HardState& state_;
  ReplicaLog& log_;
  const Peers& peers_;
  Leadership& leadership_;

  const Epoch epoch_;
  const Epoch resume_of_;
  Nanos asked_ = 0;
  bool is_promised_ = false;  // our own promise is durable
  std::map<NodeKey, GrantReply> grants_;
  NodeKey source_ = 0;  // whose log is being copied; 0: nobody's
  LogPosition asked_from_;
  LogPosition goal_;
  Nanos fetched_ = 0;
};

}  // namespace kvhost::leader_follower
