// One node's side of the protocol: decides who leads, what is ordered, what is committed and when a
// read may be served. No sockets, no disk, no clock, no threads: inputs in, Actions out.
//
// Inputs change state and append to `out`; settle() then does what has become possible, once for
// any number of inputs.
//
// A Replica owns the state that outlasts a role, and `Roles` owns the current Follower, Candidate
// or Leader. The Replica passes each input to the objects that it concerns.
//
// Threads:   one.
// Lifetime:  a value of its node's life; after a crash another one is made from what was durable.
// Errors:    Actions::failure: the node cannot go on (a journal that fails, a log that contradicts
//            what was committed).
//
// Invariants:
//   - No reply rests on what is not durable: a promise, an accepted append, a grant.
//   - An entry counts towards W only in its leader's own epoch, and on nodes that have it durable.
//   - What is applied is committed; it is never taken back.
//   - Whoever promised an epoch refuses appends and grants of lower ones.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "protocol/erasure_grace.hpp"
#include "protocol/handover.hpp"
#include "protocol/roles.hpp"

namespace kvhost::leader_follower {

class Replica {
 public:
  Replica(ReplicaSettings settings, Recovered recovered);
  Replica(const Replica&) = delete;
  Replica& operator=(const Replica&) = delete;
  // Adds the next entry of the stored log, before start(). Only the newest ones stay in memory.
  void restore(Entry entry);

  // ---- inputs
  void start(Nanos now, Actions& out);
  void tick(Nanos now, Actions& out);
  void settle(Nanos now, Actions& out);
  // Learns from a greeting, whether or not either side admits the other.
  void greeted(const PeerHello& hello, Nanos now, Actions& out);
  // A connection attempt that began at `attempted` found nobody listening.
  void unreachable(NodeKey peer, Nanos attempted) {
    roles_.formation().unreachable(peer, attempted);
  }
  // May a link to this peer be made? NOT_SUPPORTED, CONFLICT, … with words for both sides.
  Status admit(const PeerHello& hello) const { return peers_.admit(hello, leader()); }
  void peer_up(const PeerHello& hello, Nanos now, Actions& out);
  void peer_down(NodeKey peer, Nanos now, Actions& out);
  void receive(NodeKey from, Message message, Nanos now, Actions& out);
  // Everything up to `sequence` is durable.
  void journal_done(uint64_t sequence, Nanos now, Actions& out);
  void log_read(uint64_t ticket, std::vector<Entry> entries, Nanos now, Actions& out);
  void applied(uint64_t index, Nanos, Actions& out) { applier_.applied(index, out); }
  void versions_advanced(uint64_t index, Actions& out) { applier_.versions_advanced(index, out); }
  // The journal can never return these entries. The caller ends the read with an empty log_read().
  void log_unreadable(const LogRead& read, const Status& why, Actions& out);
  // The state's tables are corrupt, but it can still apply entries.
  void state_corrupt(const Status& why, Actions& out);
  // The tables have turned out to be intact. A state that has failed to apply stays corrupt.
  void state_intact(Actions& out) { applier_.clear_corrupt(out); }
  // Corruption keeps the state from applying the entry after the last one passed to applied().
  void apply_failed(const Status& why, Actions& out);
  // The state machine would hold this after a crash: the log may be cut up to here.
  void state_durable(uint64_t index) { applier_.state_durable(index); }
  // While this is set, the log is cut regardless of the retention.
  void set_erasing(bool is_erasing);
  void propose(Origin origin, Nanos deadline, std::vector<DraftPayload> batches, Nanos now,
               Actions& out);
  void read(Origin origin, uint32_t level, Nanos deadline, Nanos now, Actions& out,
            bool on_follower = false);
  void forwarded(NodeKey from, Forward request, Nanos now, Actions& out);

  // One attempt of the command `form`. Returns 0 if the cluster exists, and otherwise the node that
  // must found it. If that is this node, it has begun to do so.
  Result<NodeKey> form(Nanos now, Actions& out) { return roles_.form(now, out); }
  bool would_form_with_data() { return roles_.formation().has_data(); }
  // Administrators' commands; each ends in an Answer of kind kCommand.
  void promote(Origin origin, bool is_forced, Nanos now, Actions& out) {
    roles_.promote(origin, is_forced, now, out);
  }
  void transfer(Origin origin, NodeKey to, Nanos now, Actions& out);
  void add_member(Origin origin, Member member, Nanos now, Actions& out);
  void remove_member(Origin origin, NodeKey member, Nanos now, Actions& out);
  // Fails the `add` of this node, if one is in progress.
  void cancel_join(NodeKey member, const Status& why, Actions& out);

  // ---- checkpoints
  // The receiving end is about to replace its state: true when `offer` may be followed.
  bool accepts_checkpoint(const CheckpointOffer& offer) const;
  // To be durable before install_commit; journal_done() of this sequence tells.
  uint64_t begin_install(const CheckpointOffer& offer, Actions& out) {
    return applier_.begin_install(offer, out);
  }
  void finish_install(Nanos now, Actions& out);
  void abandon_install(Actions& out) { applier_.abandon_install(out); }
  // The peer has so many bytes of it.
  void checkpoint_moves(NodeKey peer, uint64_t bytes, Nanos now);
  void checkpoint_ended(NodeKey peer, const Status& outcome, Nanos now);
  // The offer of a checkpoint of the state at `index`, without transfer number and manifest.
  // Nothing when this node does not lead, or its log does not reach there.
  std::optional<CheckpointOffer> offer_at(uint64_t index) const;
  // Entries above this are kept while a checkpoint at this index travels.
  void retain_for_checkpoint(NodeKey peer, uint64_t index);

  // ---- views
  Role role() const { return roles_.role(); }
  bool is_serving() const { return roles_.is_serving(); }
  bool is_fresh() const { return storage_.is_fresh(); }
  // False for a node that was removed, or that has not finished joining.
  bool is_member() const { return log_.is_member(); }
  bool is_corrupt() const { return applier_.is_corrupt(); }
  bool is_rebuilding() const { return applier_.is_rebuilding(); }
  const Status& corruption() const { return applier_.corruption(); }
  // Whether a link to this peer has a purpose, according to this node's membership.
  bool is_welcome(const PeerHello& hello) const { return peers_.is_welcome(hello, leader()); }
  const HardState& state() const { return storage_.state(); }
  const LogTail& log() const { return log_.tail(); }
  const Members& members() const { return log_.members(); }
  // By everybody who decides now.
  bool reads_are_linearizable() const { return log_.reads_are_linearizable(); }
  const std::map<NodeKey, Peer>& peers() const { return peers_.all(); }
  // How much of the log the peer has stored; 0 unless this node is the leader.
  uint64_t match_index(NodeKey peer) const;
  const ReplicaCounters& counters() const { return leadership_.counters; }
  Epoch epoch() const { return leadership_.epoch; }
  NodeKey leader() const { return roles_.known_leader(); }
  NodeKey self() const { return peers_.self(); }
  uint64_t commit_index() const { return log_.commit_index(); }
  // Returns 0 if it is not known.
  uint64_t leader_commit_index() const;
  uint64_t applied_index() const { return applier_.applied_index(); }
  uint64_t durable_index() const { return storage_.durable_index(); }
  // No client's batch lies beyond it in the log.
  uint64_t last_batch_index() const { return log_.last_batch_index(); }
  // The other nodes to be linked with: members, and one that is about to become a member.
  std::vector<Member> others() const;
  // The same, at the addresses that this node's file has for them. Each node's file may write them
  // differently, and a leader that listens on all interfaces announces no address.
  std::vector<Member> targets() const;
  // Why this node does not serve writes, in words; empty when it does.
  std::string obstacle(Nanos now) const { return roles_.obstacle(now); }
  uint64_t backlog_bytes() const { return log_.backlog_bytes(); }
  bool lacks_quorum(Nanos now) const { return !peers_.has_write_quorum(now); }
  std::string name_of(NodeKey key) const { return peers_.name_of(key); }
  PeerHello own_hello(const std::string& advertise) const {
    return peers_.own_hello(advertise, is_corrupt());
  }

 private:
  // Returns null, after refusing the command, unless this node is a leader that serves.
  Leader* leader_for(Origin command, Nanos now, Actions& out);

  // ---- messages
  void on(NodeKey from, Append& message, Nanos now, Actions& out);
  void on(NodeKey from, AppendReply& message, Nanos now, Actions& out);
  void on(NodeKey from, GrantAsk& message, Nanos now, Actions& out);
  void on(NodeKey from, GrantReply& message, Nanos now, Actions& out);
  void on(NodeKey from, FetchAsk& message, Nanos now, Actions& out);
  void on(NodeKey from, FetchReply& message, Nanos now, Actions& out);
  void on(NodeKey from, PositionAsk& message, Nanos now, Actions& out);
  void on(NodeKey from, PositionReply& message, Nanos now, Actions& out);
  void on(NodeKey from, Forward& message, Nanos now, Actions& out);
  void on(NodeKey from, ForwardReply& message, Nanos now, Actions& out);
  void on(NodeKey from, TakeOver& message, Nanos now, Actions& out);
  void on(NodeKey from, CheckpointAsk& message, Nanos now, Actions& out);

  void submit(Held held, Nanos now, Actions& out);
  bool begin(Held& held, Nanos now, Actions& out);
  void expire_held(Nanos now, Actions& out);
  void stall(const Status& why, Actions& out);
  bool may_rebuild(NodeKey from) const;
  void cut_log(Nanos now, Actions& out);
  uint64_t streamed_index(Nanos now);

  const ReplicaSettings settings_;
  const bool leads_base_;
  Storage storage_;
  ReplicaLog log_;
  Peers peers_{settings_, storage_, log_};
  Applier applier_;
  Leadership leadership_;
  Voter voter_{settings_, storage_, log_, peers_, applier_, leadership_};
  Requests requests_{settings_, log_, peers_, applier_};
  Handover handover_{settings_, log_, peers_, applier_};
  Retention retention_;
  std::optional<ErasureGrace> erasure_;
  Roles roles_{settings_, storage_, log_, peers_, applier_, voter_, retention_, leadership_};
};

}  // namespace kvhost::leader_follower
