// The leader's streams of entries: sends each peer what it lacks, and tracks what it has stored.
//
// A stream first *probes* for the last entry that both logs share, and then sends entries up to a
// window. A peer that needs discarded entries gets a checkpoint instead.
//
// Threads:   one.
// Lifetime:  that of the Leader. Borrows its constructor's arguments.
// Errors:    on_append_reply() returns CORRUPTION if the logs have diverged. The node must then
//            stop.
#pragma once

#include <deque>
#include <map>
#include <utility>
#include <vector>

#include "protocol/applier.hpp"
#include "protocol/retention.hpp"

namespace kvhost::leader_follower {

class Replicator {
 public:
  Replicator(const ReplicaSettings& settings, Storage& storage, const ReplicaLog& log, Peers& peers,
             const Applier& applier, Retention& retention, Epoch epoch);

  // The index up to which the peer's log is known to match this one, durably.
  uint64_t match(NodeKey key) const;
  bool is_streaming(NodeKey key) const;
  // Whether the peer is streaming, and the log still has all entries that it needs.
  bool can_catch_up(NodeKey key) const;
  // The highest index that a write quorum of `members` has stored.
  uint64_t quorum_index(const Members& members) const;

  // A joining node gets the entries up to this index only as a checkpoint.
  uint64_t join_index() const { return join_index_; }
  void set_join_index(uint64_t index) { join_index_ = index; }

  void peer_up(NodeKey key);
  void peer_down(NodeKey key) { progress_[key].reading_ticket = 0; }
  // Sends each peer the entries, the heartbeat or the checkpoint that is due.
  void feed_all(Nanos now, Actions& out);
  // Takes the entries if `ticket` belongs to a read that feed_all() has started.
  void log_read(uint64_t ticket, std::vector<Entry>& entries, Nanos now, Actions& out);
  Status on_append_reply(NodeKey from, const AppendReply& message, Nanos now);
  // A corrupt follower asks for a checkpoint, and keeps acknowledging entries during the copy.
  void on_rebuild_ask(NodeKey from, Nanos now, Actions& out);
  // Restarts the streams that have made no progress for `resend_after` since their link was busy.
  void tick(Nanos now);

 private:
  struct Progress {
    bool is_streaming = false;
    bool is_probing = false;  // a probe is in flight
    uint64_t match = 0;
    uint64_t next = 1;
    uint64_t sent_commit = 0;
    Nanos last_sent = 0;
    Nanos last_overtaken = 0;
    Nanos last_progress = 0;
    uint64_t reading_ticket = 0;                          // entries are being read for it
    std::deque<std::pair<uint64_t, uint64_t>> in_flight;  // last index, bytes
    uint64_t in_flight_bytes = 0;

    // Gives up the entries in flight, and returns to probing.
    void restart();
  };

  void feed(NodeKey key, Peer& link, Nanos now, Actions& out);
  void send_entries(NodeKey key, Progress& peer, std::vector<Entry> entries, Nanos now,
                    Actions& out);
  void overtake_backlog(NodeKey key, Progress& peer, Nanos now, Actions& out);
  Append append_after(NodeKey key, uint64_t before, std::vector<Entry> entries, Nanos now) const;

  const ReplicaSettings& settings_;
  Storage& storage_;
  const ReplicaLog& log_;
  Peers& peers_;
  const Applier& applier_;
  Retention& retention_;
  const Epoch epoch_;
  uint64_t join_index_ = 0;
  std::map<NodeKey, Progress> progress_;
};

}  // namespace kvhost::leader_follower
