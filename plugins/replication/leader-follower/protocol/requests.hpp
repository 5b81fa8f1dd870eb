// Client requests that this node cannot execute itself right now: those that wait for a leader,
// those that were forwarded to the leader, and reads that wait for this node to catch up.
//
// Threads:   one.
// Lifetime:  that of the Replica, because a request can outlast a role. Borrows its constructor's
//            arguments.
// Errors:    a forwarded write without a reply ends in OUTCOME_UNKNOWN. A forwarded read is tried
//            again if its link breaks.
#pragma once

#include <algorithm>
#include <deque>
#include <map>
#include <utility>
#include <vector>

#include "protocol/applier.hpp"

namespace kvhost::leader_follower {

// A proposal or a read barrier that has not started yet.
struct Held {
  Origin origin;
  ForwardKind kind = ForwardKind::kPropose;
  uint32_t level = 0;
  Nanos deadline = 0;
  std::vector<DraftPayload> batches = {};
  Nanos until = 0;  // refused after this unless it could be begun
  Nanos not_before = 0;
  bool reads_on_follower = false;  // see KVH_CALL_READS_ON_FOLLOWER

  // The refusal must precede the deadline, at which the caller reports an unknown outcome.
  void start_waiting(Nanos now, Nanos limit) {
    until = now + std::min(limit, (std::max(deadline, now) - now) / 4 * 3);
  }
  void refuse(Status status, Actions& out) const { out.answer(origin, kind, std::move(status)); }
};

class Requests {
 public:
  Requests(const ReplicaSettings& settings, const ReplicaLog& log, Peers& peers,
           const Applier& applier)
      : settings_(settings),
        log_(log),
        peers_(peers),
        applier_(applier),
        next_request_(settings.seed | 1) {}

  // ---- waiting for a leader
  std::size_t held_count() const { return held_.size(); }
  // Queues a request, or refuses it if too many are waiting.
  void hold(Held held, Actions& out);
  // Calls `begin` for each waiting request in order, and keeps those for which it returns false.
  template <typename Begin>
  void begin_held(Nanos now, const Begin& begin) {
    if (held_.empty()) return;
    for (auto& held : std::exchange(held_, {})) {
      if (held.not_before > now || !begin(held)) held_.push_back(std::move(held));
    }
  }
  // Removes and returns the requests that have waited too long.
  std::vector<Held> take_expired(Nanos now);

  // ---- forwarding
  // Forwards or refuses a request on a node that is not the leader. Returns false if the request
  // has to wait. `leader` is the leader that this node knows, or 0.
  bool forward(Held& held, NodeKey leader, Nanos now, Actions& out);
  // Whether a peer has not forwarded this request before on its current link.
  bool is_new(NodeKey from, uint64_t request);
  void on_forward_reply(NodeKey from, ForwardReply& message, Nanos now, Actions& out);
  void peer_down(NodeKey key, Nanos now, Actions& out);
  // Answers the forwarded reads whose index this node has applied, or whose deadline has passed.
  void serve_reads(Nanos now, Actions& out);
  void expire_forwarded(Nanos now, Actions& out);

 private:
  struct Forwarded {
    NodeKey to = 0;
    Held held;
  };
  struct Granted {
    uint64_t index = 0;  // to be applied here first
    Nanos deadline = 0;
    Answer answer;
  };

  Status no_leader(NodeKey leader) const;

  const ReplicaSettings& settings_;
  const ReplicaLog& log_;
  Peers& peers_;
  const Applier& applier_;
  std::deque<Held> held_;
  uint64_t next_request_;
  std::map<uint64_t, Forwarded> forwarded_;  // by request
  std::vector<Granted> granted_;
};

}  // namespace kvhost::leader_follower
