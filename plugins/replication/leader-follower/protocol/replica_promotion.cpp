// Taking office: P durable grants, a copy of the most advanced granted log, then an entry of the
// own epoch. Nobody is elected by itself; the last leader alone resumes when no successor came.
#include <algorithm>
#include <utility>

#include "protocol/replica.hpp"

namespace kvhost::leader_follower {

void Replica::promote(Origin origin, bool is_forced, Nanos now, Actions& out) {
  // Of a leader that has lost the others for good, force makes one that new nodes can join.
  if (is_serving() && !(is_forced && !has_write_quorum(now))) {
    return answer(origin, ForwardKind::kCommand, Status::ok(), out);
  }
  if (is_fresh()) {
    return answer(
        origin, ForwardKind::kCommand,
        Status(StatusCode::NOT_SUPPORTED,
               settings_.node_id +
                   " has no data from this cluster: promote a member that has already joined"),
        out);
  }
  if (!is_member()) {
    return answer(origin, ForwardKind::kCommand, Status(StatusCode::NOT_SUPPORTED, obstacle(now)),
                  out);
  }
  if (is_forced && is_corrupt()) {
    return answer(origin, ForwardKind::kCommand,
                  Status(StatusCode::CORRUPTION,
                         "cannot promote " + settings_.node_id + ", whose data is corrupt (" +
                             corruption_.message() + "): stop it and run `kvctl repair DATA_DIR`"),
                  out);
  }
  // Its log and its data are about to be others: there is nothing yet to lead with.
  if (state_.installing) {
    return answer(origin, ForwardKind::kCommand,
                  Status(StatusCode::CONFLICT,
                         settings_.node_id + " is installing a checkpoint from the leader: promote "
                                             "another node, or wait for the install to finish"),
                  out);
  }
  if (is_forced) return force_office(origin, now, out);
  if (candidacy_) {
    end_candidacy(Status(StatusCode::CONFLICT, "another promotion was requested"), out);
  }
  Candidacy candidacy;
  candidacy.origin = origin;
  candidacy.has_origin = true;
  candidacy.deadline = now + settings_.promotion_timeout;
  seek_office(std::move(candidacy), now, out);
}

void Replica::seek_office(Candidacy candidacy, Nanos now, Actions& out) {
  if (candidacy_ || is_fresh() || state_.installing) return;
  if (role_ == Role::kLeader) become_follower(0, out);
  uint64_t highest = std::max(state_.promised.counter, accepted_.counter);
  for (const auto& [key, grant] : candidacy.grants) {
    highest = std::max(highest, grant.promised.counter);
  }
  candidacy.epoch = {highest + 1, self_};
  candidacy.grants.clear();
  candidacy.is_promised = false;
  candidacy.source = 0;
  candidacy.asked = 0;
  ++counters_.promotions;
  state_.promised = candidacy.epoch;
  promise_sequence_ = put_state(out);
  role_ = Role::kCandidate;
  leader_ = 0;
  candidacy_ = std::move(candidacy);
  out.role_changed = true;
  after(promise_sequence_, [this, epoch = candidacy_->epoch](Nanos later, Actions& then) {
    if (!candidacy_ || candidacy_->epoch != epoch || role_ != Role::kCandidate) return;
    candidacy_->is_promised = true;
    GrantReply own;
    own.epoch = epoch;
    own.is_granted = true;
    own.last = durable_position();
    own.base_index = log_.base().index;
    candidacy_->grants[self_] = std::move(own);
    consider_grants(later, then);
  });
  ask_for_grants(now, out);
}

// Those that have granted, too: the last leader among them resumes its office when it hears of no
// candidate any more.
void Replica::ask_for_grants(Nanos now, Actions& out) {
  candidacy_->asked = now;
  for (const auto& [key, peer] : peers_) {
    if (!peer.is_usable && !(peer.is_newcomer() && counts_newcomers())) continue;
    send(key, GrantAsk{candidacy_->epoch, candidacy_->resume_of}, out);
  }
}

void Replica::on_grant_reply(NodeKey from, const GrantReply& message, Nanos now, Actions& out) {
  if (role_ != Role::kCandidate || !candidacy_ || message.epoch != candidacy_->epoch) return;
  const bool had_granted = std::exchange(candidacy_->grants[from], message).is_granted;
  if (message.is_granted) return consider_grants(now, out);
  if (candidacy_->is_resume && message.accepted > candidacy_->resume_of) {
    state_.reign = {};
    put_state(out);
    return end_candidacy(Status(StatusCode::CONFLICT, name_of(message.accepted.node) +
                                                          " has become the leader in the meantime"),
                         out);
  }
  if (message.promised <= candidacy_->epoch) return;
  if (had_granted) {
    // Whoever came later may have more of the others: outbidding each other would let nobody serve.
    leaderless_since_ = now;
    return end_candidacy(
        Status(StatusCode::CONFLICT,
               "a concurrent promotion of " + name_of(message.promised.node) + " took precedence"),
        out);
  }
  // Somebody was promised more. An operator's word outbids it; the last leader does so only while
  // no other has led, which the others judge.
  Candidacy again = std::move(*candidacy_);
  candidacy_.reset();
  role_ = Role::kFollower;
  seek_office(std::move(again), now, out);
}

bool Replica::has_grants() const {
  const auto all = deciding();
  const bool counts_all = counts_newcomers();
  return std::all_of(all.begin(), all.end(), [&](const Members* members) {
    const auto count =
        std::count_if(members->nodes.begin(), members->nodes.end(), [&](const Member& member) {
          const auto grant = candidacy_->grants.find(member.key());
          // Only a newcomer's log ends at index 0.
          return grant != candidacy_->grants.end() && grant->second.is_granted &&
                 (counts_all || grant->second.last.index != 0);
        });
    return static_cast<uint32_t>(count) >= members->promotion_quorum();
  });
}

// Until enough others have joined the leader that began this life of the cluster to make another
// one, it takes the grants of those that have not: they wait for a checkpoint, and for that
// somebody must lead. Such a node has acknowledged nothing that could be missed, and after its
// promise joins no leader of a lower epoch. For nobody else: only that leader knows all who have
// acknowledged anything to it, and refuses one that comes back emptied.
bool Replica::counts_newcomers() const {
  const std::size_t joined = state_.known.size() + 1;
  return joined < members().promotion_quorum() && state_.reign.counter != 0;
}

void Replica::consider_grants(Nanos now, Actions& out) {
  if (!candidacy_->is_promised || candidacy_->source != 0 || !has_grants()) return;
  flush_appends(out);
  NodeKey best = self_;
  LogPosition last = log_.last();
  for (const auto& [key, grant] : candidacy_->grants) {
    if (grant.is_granted && grant.last > last) {
      best = key;
      last = grant.last;
    }
  }
  if (best == self_) {
    // The copied log may have revealed this node's removal.
    if (!is_member()) return end_candidacy(Status(StatusCode::NOT_SUPPORTED, obstacle(now)), out);
    if (durable_ < log_.last_index()) {
      // What was copied is durable first.
      return after(next_sequence_ - 1,
                   [this, epoch = candidacy_->epoch](Nanos later, Actions& then) {
                     if (candidacy_ && candidacy_->epoch == epoch && role_ == Role::kCandidate) {
                       consider_grants(later, then);
                     }
                   });
    }
    epoch_ = candidacy_->epoch;
    verified_ = 0;
    return lead(now, out);
  }
  if (candidacy_->grants[best].base_index > log_.last_index()) {
    return end_candidacy(
        Status(StatusCode::CONFLICT, settings_.node_id +
                                         " is too far behind to catch up from the log of " +
                                         name_of(best) + ": promote " + name_of(best)),
        out);
  }
  candidacy_->source = best;
  candidacy_->goal = last;
  candidacy_->asked_from = log_.last();
  fetch(now, out);
}

void Replica::fetch(Nanos now, Actions& out) {
  candidacy_->fetched = now;
  send(candidacy_->source, FetchAsk{candidacy_->epoch, candidacy_->asked_from}, out);
}

void Replica::on_fetch_reply(NodeKey from, FetchReply message, Nanos now, Actions& out) {
  if (role_ != Role::kCandidate || !candidacy_ || message.epoch != candidacy_->epoch ||
      candidacy_->source != from || message.prev != candidacy_->asked_from) {
    return;
  }
  if (!message.is_there) {
    const uint64_t asked = message.prev.index;
    const uint64_t lower = std::max(std::min(message.hint, asked - std::min<uint64_t>(asked, 1)),
                                    std::min(commit_, asked));
    const auto epoch = log_.epoch_at(lower);
    if (message.base_index > asked || lower >= asked || !epoch) {
      return end_candidacy(
          Status(StatusCode::CONFLICT, settings_.node_id + " cannot copy the log of " +
                                           name_of(from) + " from " + to_string(message.prev) +
                                           " onwards: promote " + name_of(from)),
          out);
    }
    candidacy_->asked_from = {*epoch, lower};
    return fetch(now, out);
  }
  const auto matched = merge(from, message.prev.index, message.entries, out);
  if (!matched) return;
  candidacy_->asked_from = {log_.epoch_at(*matched).value_or(Epoch{}), *matched};
  if (candidacy_->asked_from < candidacy_->goal) return fetch(now, out);
  flush_appends(out);
  candidacy_->source = 0;
  consider_grants(now, out);
  // New members may have come to light.
  if (candidacy_ && role_ == Role::kCandidate) ask_for_grants(now, out);
}

void Replica::end_candidacy(const Status& status, Actions& out) {
  if (!candidacy_) return;
  const Candidacy ended = std::move(*candidacy_);
  candidacy_.reset();
  if (role_ == Role::kCandidate) {
    role_ = Role::kFollower;
    out.role_changed = true;
  }
  if (ended.has_origin) answer(ended.origin, ForwardKind::kCommand, status, out);
  if (!status.is_ok()) out.log.push_back("promotion failed: " + status.message());
}

void Replica::candidacy_tick(Nanos now, Actions& out) {
  if (candidacy_ && now >= candidacy_->deadline) {
    const uint32_t needed = members().promotion_quorum();
    std::string reasons;
    uint32_t granted = 0;
    for (const auto& [key, grant] : candidacy_->grants) {
      if (grant.is_granted) ++granted;
      if (!grant.reason.empty()) reasons += "; " + grant.reason;
    }
    leaderless_since_ = now;
    const Status why =
        role_ == Role::kLeader
            ? Status(StatusCode::NO_QUORUM,
                     settings_.node_id + " is the leader, but its first entry has not reached " +
                         std::to_string(members().write_quorum()) + " nodes yet")
            : Status(StatusCode::NO_QUORUM,
                     "the promotion needs " + std::to_string(needed) + " votes but received " +
                         std::to_string(granted) + reasons +
                         "; if the other nodes are permanently lost, promote with --force");
    return end_candidacy(why, out);
  }
  if (candidacy_ && role_ == Role::kCandidate && now - candidacy_->asked >= settings_.heartbeat) {
    ask_for_grants(now, out);
    if (candidacy_->source != 0 && now - candidacy_->fetched >= settings_.resend_after) {
      fetch(now, out);
    }
    return;
  }
  const bool may_resume = role_ == Role::kFollower && !candidacy_ && !transfer_ && leader_ == 0 &&
                          state_.reign.counter != 0 && accepted_ <= state_.reign && is_member();
  if (!may_resume || now - leaderless_since_ < settings_.resume_delay) return;
  Candidacy candidacy;
  candidacy.is_resume = true;
  candidacy.resume_of = state_.reign;
  candidacy.deadline = now + settings_.promotion_timeout;
  seek_office(std::move(candidacy), now, out);
}

// The operator asserts that the other nodes are lost. Their data, should they come back, is of
// another life of the cluster and is refused.
void Replica::force_office(Origin origin, Nanos now, Actions& out) {
  if (candidacy_)
    end_candidacy(Status(StatusCode::CONFLICT, "a forced promotion replaced this one"), out);
  become_follower(0, out);
  state_.incarnation = state_.incarnation * 0x9e3779b97f4a7c15u + (settings_.seed | 1);
  if (state_.incarnation == 0) state_.incarnation = 1;
  state_.known.clear();
  state_.promised = {std::max(state_.promised.counter, accepted_.counter) + 1, self_};
  state_.reign = state_.promised;
  state_.forced_at = log_.last_index();
  is_advancing_ = true;
  promise_sequence_ = put_state(out);
  reconnect(out);
  out.log.push_back(
      "became the leader by forced promotion; writes that only the lost nodes had are lost; this "
      "node's log ends at " +
      to_string(log_.last()));
  epoch_ = state_.promised;
  verified_ = 0;
  after(promise_sequence_, [this, origin](Nanos, Actions& then) {
    answer(origin, ForwardKind::kCommand, Status::ok(), then);
  });
  lead(now, out);
  // A change that waited for the lost ones waits no longer: those of before it are asked no more.
  if (configs_.back().index > commit_) order_members(Members(members()), out);
}

// The lost nodes may have handed out versions that this node has never seen, so its versions jump
// ahead. The adopted log is applied first, because its conditions refer to the old versions. Until
// the jump is recorded, nothing else is committed and no checkpoint is sent.
void Replica::finish_force(Actions& out) {
  if (state_.forced_at == 0 || !is_promise_durable()) return;
  commit_ = std::max(commit_, state_.forced_at);
  if (applied_ < state_.forced_at || advance_asked_ == state_.forced_at) return;
  out.advance_versions_at = advance_asked_ = state_.forced_at;
}

void Replica::versions_advanced(uint64_t index, Actions& out) {
  if (state_.forced_at != index) return;
  state_.forced_at = 0;
  after(put_state(out), [this](Nanos, Actions&) { is_advancing_ = state_.forced_at != 0; });
}

// A new cluster begins at a seed, or else at the node that the configuration names.
void Replica::maybe_form(Nanos now, Actions& out) {
  if (!is_to_form() || has_failed_ || state_.installing) return;
  std::set<NodeKey> linked;
  for (const auto& [key, peer] : peers_) {
    if (peer.is_up) linked.insert(key);
  }
  if (const std::string conflict = formation_.conflict(); conflict != logged_conflict_) {
    logged_conflict_ = conflict;
    if (!conflict.empty()) out.warnings.push_back(conflict);
  }
  if (!formation_.is_ready(linked, now)) return;
  const Members& list = settings_.members;
  state_.incarnation = settings_.seed == 0 ? 1 : settings_.seed;
  state_.promised = state_.reign = {state_.promised.counter + 1, self_};
  // The state as this node has it is index 1: the others begin with a checkpoint of it.
  state_.base.position = {state_.promised, 1};
  state_.base.members = list;
  state_.base.now_ms = settings_.now_ms ? settings_.now_ms() : 0;
  JournalOp op;
  op.kind = JournalOp::Kind::kReset;
  op.index = 1;
  push(std::move(op), out);
  promise_sequence_ = put_state(out);
  log_.reset(state_.base.position);
  reset_configs();
  last_stamp_ms_ = state_.base.now_ms;
  applied_ = handed_out_ = 0;
  commit_ = durable_ = 1;
  epoch_ = state_.promised;
  reconnect(out);
  out.log.push_back("formed a new cluster of " + std::to_string(list.count()) + " nodes");
  lead(now, out);
}

void Replica::apply_beginning(Actions& out) {
  handed_out_ = 1;
  out.applies.push_back(Entry::order(1, log_.base().epoch, EntryKind::kNothing, state_.base.now_ms,
                                     draft_payload({})));
}

}  // namespace kvhost::leader_follower
