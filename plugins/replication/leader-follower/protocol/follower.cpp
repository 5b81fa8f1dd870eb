#include "protocol/follower.hpp"

#include <algorithm>
#include <span>

#include "kvhost/assert.hpp"

namespace kvhost::leader_follower {

void Follower::lose_leader(Nanos now, Actions& out) {
  leader_ = 0;
  leadership_.leaderless_since = now;
  out.role_changed = true;
}

void Follower::tick(Nanos now, Actions& out) {
  if (leader_ != 0 && now - leader_heard_ > settings_.peer_timeout) lose_leader(now, out);
}

void Follower::follow(NodeKey leader, Epoch epoch, Nanos now, Actions& out) {
  if (leadership_.accepted != epoch || leadership_.epoch != epoch) {
    leadership_.accepted = leadership_.epoch = epoch;
    verified_ = 0;
    if (state_.reign.counter != 0 && state_.reign < epoch) {
      state_.reign = {};
      storage_.put_state(out);
    }
  }
  if (leader_ != leader) {
    ++leadership_.counters.leader_changes;
    leader_ = leader;
    out.role_changed = true;
  }
  leader_heard_ = now;
}

Status Follower::on_append(NodeKey from, Append& message, Nanos now, Actions& out) {
  KVHOST_ASSERT(message.epoch >= state_.promised,
                "a follower takes entries of an epoch below its promise");
  follow(from, message.epoch, now, out);
  leader_commit_ = message.commit;
  // What came in now would go with the old log.
  if (state_.installing) return {};
  if (asks_for_rebuild(from, message, now, out)) return {};

  if (message.prev.index > log_.last_index()) {
    voter_.reject(from, message, log_.last_index(), out);
    return {};
  }
  const auto epoch = log_.epoch_at(message.prev.index);
  if (epoch && *epoch != message.prev.epoch) {
    const uint64_t hint = log_.first_of_epoch_at(message.prev.index) - 1;
    const uint64_t committed = std::min(log_.commit_index(), message.prev.index - 1);
    voter_.reject(from, message, std::max(hint, committed), out);
    return {};
  }
  // What is not applied yet must fit into memory: the leader sends it again later.
  // The stricter limit holds only while entries are being applied, which will free memory.
  const bool is_applying = applier_.handed_out_index() > applier_.applied_index();
  const bool is_full = is_applying ? log_.is_over_budget() : log_.is_backlog_full();
  const auto entries = is_full ? std::span<Entry>() : std::span<Entry>(message.entries);
  KVHOST_TRY_ASSIGN(const uint64_t matched,
                    log_.merge(peers_.all()[from].hello.id, message.prev.index, entries, out));
  verified_ = std::min(std::max(verified_, matched), log_.last_index());
  const bool was_changing = log_.is_changing();
  log_.commit(std::min(message.commit, verified_));
  if (was_changing && !log_.is_changing()) out.members_changed = true;
  ack_echo_ns_ = message.sent_ns;
  owes_ack_ = true;
  return {};
}

// Returns whether the follower leaves the entries aside. It does so only for a leader before 0.6.0,
// which sends a checkpoint only to a follower that claims an empty log. The follower goes on
// acknowledging while the leader has no usable checkpoint, because the leader may need its vote to
// get one.
bool Follower::asks_for_rebuild(NodeKey leader, const Append& message, Nanos now, Actions& out) {
  const Peer& peer = peers_.all()[leader];
  if (!applier_.is_rebuilding() || message.commit < applier_.handed_out_index()) return false;
  if (peer.hello.details && peer.hello.details->serves_rebuilds) {
    if (now < next_rebuild_ask_) return false;
    next_rebuild_ask_ = now + settings_.heartbeat;
    out.send(leader, CheckpointAsk{});
    return false;
  }
  owes_ack_ = false;
  if (peer.has_our_ack) {
    // A leader believes the acknowledgements on a link for as long as that link lasts.
    peers_.reconnect(out);
  } else {
    voter_.reject(leader, message, 0, out);
  }
  return true;
}

void Follower::acknowledge(Actions& out) {
  // A promise that is not durable yet holds the answer back.
  if (!owes_ack_ || leader_ == 0 || leadership_.accepted != state_.promised ||
      !storage_.is_promise_durable()) {
    return;
  }
  owes_ack_ = false;
  AppendReply reply;
  reply.epoch = leadership_.accepted;
  reply.promised = state_.promised;
  reply.accepted = leadership_.accepted;
  reply.is_accepted = true;
  reply.match = std::min(storage_.durable_index(), verified_);
  reply.applied = applier_.applied_index();
  reply.sent_ns = ack_echo_ns_;
  ack_echo_ns_ = 0;
  peers_.all()[leader_].has_our_ack = true;
  KVHOST_INVARIANT(reply.match <= storage_.durable_index() && verified_ <= log_.last_index(),
                   "a follower acknowledges an entry that it has not stored");
  out.send(leader_, reply);
}

void Follower::finish_install(Nanos now, Actions& out) {
  verified_ = 0;
  lose_leader(now, out);
}

}  // namespace kvhost::leader_follower
