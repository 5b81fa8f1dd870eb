// Keeps corruption local to one node. Peers get a checkpoint in place of unreadable log entries.
// A replica with corrupt tables gives up the leadership, keeps its log and its promises, and
// installs a checkpoint from the next leader.
#include <algorithm>
#include <utility>

#include "protocol/replica.hpp"

namespace kvhost::leader_follower {

void Replica::log_unreadable(const LogRead& read, const Status& why, Actions& out) {
  if (read.from <= readable_base() && read.from <= handed_out_) return;
  if (read.from > handed_out_) {
    // No checkpoint of this node contains the entry, so the node itself needs one.
    unreadable_ = std::max(unreadable_, read.from);
    if (!is_stalled_) stall(why.with_context("journal"), out);
    return;
  }
  unreadable_ = std::min(read.to, handed_out_);
  out.warnings.push_back("cannot read the replication log: " + why.message() +
                         "; followers that need entries up to index " +
                         std::to_string(unreadable_) + " receive a checkpoint instead");
}

void Replica::state_corrupt(const Status& why, Actions& out) {
  if (is_corrupt()) return;
  corruption_ = why;
  out.warnings.push_back("this node's data is corrupt: " + why.message() +
                         (members().count() > 1
                              ? "; it will be replaced by a checkpoint from another member"
                              : "; stop the node and run `kvctl repair DATA_DIR`"));
  if (change_) {
    cancel_join(
        change_->member.key(),
        why.with_context("the leader cannot send a checkpoint, because its data is corrupt"), out);
  }
  // The peers learn of the corruption from the next greeting.
  reconnect(out);
}

void Replica::apply_failed(const Status& why, Actions& out) {
  handed_out_ = applied_;
  out.applies.clear();
  stall(why, out);
}

void Replica::stall(const Status& why, Actions& out) {
  is_stalled_ = true;
  state_corrupt(why, out);
  disown_from(handed_out_ + 1, out);
  refuse_reads(Status(StatusCode::NO_QUORUM, stall_message()), out);
  out.role_changed = true;
  if (role_ == Role::kLeader && members().count() == 1 && handed_out_ + 1 >= first_of_epoch_) {
    state_.stalled_at = handed_out_ + 1;
    promise_sequence_ = put_state(out);
  }
}

// Whether a stalled leader's state contains every acknowledged write. If it stalled while replaying
// earlier epochs, only the record of an earlier stall at the same entry can show that.
bool Replica::has_acknowledged_writes() const {
  return applied_ + 1 >= first_of_epoch_ ||
         (members().count() == 1 && state_.stalled_at == applied_ + 1);
}

std::string Replica::stall_message() const {
  return settings_.node_id +
         " cannot apply writes, because its data is corrupt: " + corruption_.message() +
         (members().count() > 1 ? "; it is waiting for a checkpoint from a healthy member. If "
                                  "there is none, stop the node and run `kvctl repair DATA_DIR`"
                                : "; stop the node and run `kvctl repair DATA_DIR`");
}

void Replica::hand_over(Nanos now, Actions& out) {
  if (!is_corrupt() || !is_serving() || transfer_ || !has_write_quorum(now)) return;
  // Each attempt interrupts the clients of a leader that can still serve them.
  if (!is_stalled_ && now < next_handover_) return;
  const Peer* best = nullptr;
  for (const auto& [key, peer] : peers_) {
    const bool is_eligible = peer.is_usable && members().contains(key) &&
                             !peer.hello.is_corrupt() && peer.mode == Peer::Mode::kStream &&
                             peer.next > readable_base() &&
                             now - peer.last_heard <= settings_.peer_timeout;
    if (is_eligible && (best == nullptr || peer.match > best->match)) best = &peer;
  }
  if (best == nullptr) return;
  next_handover_ = now + 2 * settings_.promotion_timeout;
  out.log.push_back("transferring leadership to " + best->hello.id +
                    ", because this node's data is corrupt");
  transfer(Origin{}, best->hello.key(), now, out);
}

// A corrupt follower claims that its log is empty, which makes a leader of any release send a
// checkpoint. It goes on acknowledging entries while the leader has no usable checkpoint, because
// the leader may need its vote to get one.
bool Replica::asks_for_rebuild(NodeKey leader, const Append& message, Actions& out) {
  const Peer& peer = peers_[leader];
  if (!is_corrupt() || peer.hello.is_corrupt() || message.commit < handed_out_) return false;
  owes_ack_ = false;
  if (peer.has_our_ack) {
    // A leader believes the acknowledgements on a link for as long as that link lasts.
    reconnect(out);
  } else {
    reject(leader, message, 0, out);
  }
  return true;
}

}  // namespace kvhost::leader_follower
