#include "protocol/roles.hpp"

#include <algorithm>
#include <set>
#include <utility>

#include "kvhost/assert.hpp"
#include "kvhost/size_text.hpp"

namespace kvhost::leader_follower {

NodeKey Roles::known_leader() const {
  if (const auto* const follower = std::get_if<Follower>(&role_)) return follower->leader();
  return role() == Role::kLeader ? peers_.self() : 0;
}

std::string Roles::obstacle(Nanos now) const {
  if (has_failed_) return "the node's journal has failed";
  if (is_to_form()) {
    const std::string conflict = formation_.conflict();
    return conflict.empty() ? formation_.awaited() : conflict;
  }
  if (storage_.is_fresh() && settings_.data_version != 0) {
    return "this node holds data, which joining a cluster would replace. To form a cluster from "
           "that data, run `kvctl cluster form`, or set `leader` to " +
           settings_.node_id +
           " on all nodes and restart this one with bootstrap = \"new\". To do without that data, "
           "restart it with its data directory moved aside";
  }
  if (storage_.is_fresh()) {
    return "this node has not joined a cluster yet: it is waiting for a checkpoint from a leader. "
           "A member that has lost its data needs `kvctl cluster replace`. "
           "To form a new cluster instead, start all its nodes and run `kvctl cluster form`";
  }
  if (!log_.is_member()) {
    return settings_.node_id +
           " is not a member of the cluster: it was removed, or has not finished joining";
  }
  if (const Leader* const own = as_leader()) return own->obstacle(now);
  if (applier_.is_stalled()) return applier_.stall_message();
  if (applier_.is_rebuilding())
    return "this node is replacing its corrupt tables; use another node";
  if (role() == Role::kCandidate) {
    return "this node is being promoted and is waiting for the other nodes' votes";
  }
  return known_leader() != 0 ? ""
                             : "no leader is known: promote a node with `kvctl cluster promote`";
}

void Roles::become_follower(Actions& out) {
  if (Leader* const own = as_leader()) own->step_down(out);
  if (role() != Role::kFollower) role_.emplace<Follower>(make_follower());
  as_follower()->forget_leader();
  out.role_changed = true;
}

void Roles::adopt(Epoch epoch, Actions& out) {
  if (epoch <= state_.promised) return;
  state_.promised = epoch;
  storage_.put_promise(out);
  if (role() == Role::kLeader) become_follower(out);
  end_promotion(Status(StatusCode::CONFLICT, "a concurrent promotion of " +
                                                 peers_.name_of(epoch.node) + " took precedence"),
                out);
}

void Roles::fail(Status why, Actions& out) {
  become_follower(out);
  has_failed_ = true;
  if (out.failure.is_ok()) out.failure = std::move(why);
}

void Roles::promote(Origin origin, bool is_forced, Nanos now, Actions& out) {
  // Of a leader that has lost the others for good, force makes one that new nodes can join.
  if (is_serving() && !(is_forced && !peers_.has_write_quorum(now))) {
    return out.end_command(origin, Status::ok());
  }
  if (const Status allowed = check_promotion(is_forced, now); !allowed) {
    return out.end_command(origin, allowed);
  }
  if (is_forced && role() == Role::kFollower && known_leader() != 0) {
    doubted_forces_.push_back({origin, now});
    return;
  }
  if (is_forced) return force_office(origin, now, out);
  end_promotion(Status(StatusCode::CONFLICT, "another promotion was requested"), out);
  seek_office({origin, {}, now + settings_.promotion_timeout}, 0, now, out);
}

// A leader that has just failed is still known for `peer_timeout`, so only its next message
// decides.
void Roles::settle_forces(Nanos now, Actions& out) {
  for (const auto& [origin, asked] : std::exchange(doubted_forces_, {})) {
    const Peer* const leader = peers_.find(known_leader());
    if (leader == nullptr) {
      promote(origin, /*is_forced=*/true, now, out);
    } else if (leader->last_heard <= asked + settings_.heartbeat) {
      doubted_forces_.push_back({origin, asked});
    } else {
      out.end_command(origin, Status(StatusCode::CONFLICT,
                                     "cannot force the promotion, because " + settings_.node_id +
                                         " hears the leader " + leader->hello.id +
                                         ": promote without --force, or stop that leader first"));
    }
  }
}

Status Roles::check_promotion(bool is_forced, Nanos now) const {
  if (storage_.is_fresh()) {
    return Status(StatusCode::NOT_SUPPORTED,
                  settings_.node_id +
                      " has no data from this cluster: promote a member that has already joined");
  }
  if (!log_.is_member()) {
    return Status(StatusCode::NOT_SUPPORTED, obstacle(now));
  }
  if (is_forced && applier_.is_corrupt()) {
    return Status(StatusCode::CORRUPTION, "cannot promote " + settings_.node_id +
                                              ", whose data is corrupt (" +
                                              applier_.corruption().message() +
                                              "): stop it and run `kvctl repair DATA_DIR`");
  }
  if (!is_forced && is_rolled_back()) {
    return Status(
        StatusCode::CONFLICT,
        "cannot promote " + settings_.node_id +
            ", whose disk was rolled back: promote another member, or see `kvctl doctor`");
  }
  // Its log and its data are about to be others: there is nothing yet to lead with.
  if (state_.installing) {
    return Status(StatusCode::CONFLICT, settings_.node_id +
                                            " is installing a checkpoint from the leader: promote "
                                            "another node, or wait for the install to finish");
  }
  return {};
}

void Roles::take_over(Nanos now, Actions& out) {
  seek_office({std::nullopt, {}, now + settings_.promotion_timeout}, 0, now, out);
}

// The new epoch's counter exceeds `above` and all that this node has seen.
void Roles::seek_office(Promotion promotion, uint64_t above, Nanos now, Actions& out) {
  if (promotion_ || storage_.is_fresh() || state_.installing || is_rolled_back()) return;
  become_follower(out);
  const uint64_t highest = std::max({above, state_.promised.counter, leadership_.accepted.counter});
  state_.promised = {highest + 1, peers_.self()};
  ++leadership_.counters.promotions;
  promotion_ = promotion;
  role_.emplace<Candidate>(settings_, storage_, log_, peers_, leadership_, promotion.resume_of);
  resume_candidate(storage_.put_promise(out), &Candidate::on_promise_durable);
  as_candidate()->ask_for_grants(now, out);
}

void Roles::resume_candidate(uint64_t sequence,
                             Candidate::Verdict (Candidate::*step)(Nanos, Actions&)) {
  storage_.after(sequence, [this, step, epoch = as_candidate()->epoch()](Nanos now, Actions& out) {
    Candidate* const candidate = as_candidate();
    if (candidate == nullptr || candidate->epoch() != epoch) return;
    act_on((candidate->*step)(now, out), now, out);
  });
}

void Roles::act_on(const Candidate::Verdict& verdict, Nanos now, Actions& out) {
  switch (verdict.kind) {
    case Candidate::Verdict::kUndecided:
      return;
    case Candidate::Verdict::kAwaitsJournal:
      return resume_candidate(storage_.last_sequence(), &Candidate::consider_grants);
    case Candidate::Verdict::kWon:
      KVHOST_INVARIANT(
          storage_.is_promise_durable() && storage_.durable_index() == log_.last_index(),
          "a candidate wins before its promise and its log are durable");
      KVHOST_INVARIANT(as_candidate()->epoch() == state_.promised,
                       "a candidate wins after it has promised another epoch");
      lead(now, out);
      return;
    case Candidate::Verdict::kOutbid: {
      const uint64_t above = as_candidate()->highest_counter();
      become_follower(out);
      return seek_office(*std::exchange(promotion_, std::nullopt), above, now, out);
    }
    case Candidate::Verdict::kRemoved:
      return end_promotion(Status(StatusCode::NOT_SUPPORTED, obstacle(now)), out);
    case Candidate::Verdict::kLost:
      return end_promotion(verdict.why, out);
    case Candidate::Verdict::kDiverged:
      return fail(verdict.why, out);
  }
}

void Roles::end_promotion(const Status& status, Actions& out) {
  const auto ended = std::exchange(promotion_, std::nullopt);
  if (!ended) return;
  if (role() == Role::kCandidate) become_follower(out);
  if (ended->origin) out.end_command(*ended->origin, status);
  if (!status.is_ok()) out.log.push_back("promotion failed: " + status.message());
}

// Nobody is elected by itself; the last leader alone resumes when no successor came.
void Roles::tick(bool may_resume, Nanos now, Actions& out) {
  settle_forces(now, out);
  Candidate* const candidate = as_candidate();
  if (promotion_ && now >= promotion_->deadline) {
    leadership_.leaderless_since = now;
    if (candidate != nullptr) return end_promotion(candidate->timeout_error(), out);
    return end_promotion(
        Status(StatusCode::NO_QUORUM,
               settings_.node_id + " is the leader, but its first entry has not reached " +
                   count_text(log_.members().write_quorum(), "node") + " yet"),
        out);
  }
  if (candidate != nullptr) return candidate->tick(now, out);
  const Epoch reign = state_.reign;
  const bool was_last_leader = known_leader() == 0 && reign.counter != 0 &&
                               leadership_.accepted <= reign && log_.is_member();
  if (!may_resume || !was_last_leader) return;
  if (now - leadership_.leaderless_since < settings_.resume_delay) return;
  seek_office({std::nullopt, reign, now + settings_.promotion_timeout}, 0, now, out);
}

// The operator asserts that the other nodes are lost. Their data, should they come back, is of
// another life of the cluster and is refused.
void Roles::force_office(Origin origin, Nanos now, Actions& out) {
  end_promotion(Status(StatusCode::CONFLICT, "this promotion was superseded by a forced promotion"),
                out);
  become_follower(out);
  state_.incarnation = state_.incarnation * 0x9e3779b97f4a7c15u + (settings_.seed | 1);
  if (state_.incarnation == 0) state_.incarnation = 1;
  state_.known.clear();
  state_.promised = {std::max(state_.promised.counter, leadership_.accepted.counter) + 1,
                     peers_.self()};
  state_.reign = state_.promised;
  applier_.begin_force();
  const uint64_t sequence = storage_.put_promise(out);
  peers_.reconnect(out);
  out.log.push_back(
      "became the leader by forced promotion. Writes that had not reached this node are lost; its "
      "log ends at " +
      to_string(log_.last()));
  storage_.after(sequence,
                 [origin](Nanos, Actions& then) { then.end_command(origin, Status::ok()); });
  Leader& own = lead(now, out);
  // A change that waited for the lost ones waits no longer: those of before it are asked no more.
  if (log_.is_changing()) own.changes().order_members(log_.members(), out);
}

// A new cluster begins at a seed, or else at the node that the configuration names.
void Roles::maybe_form(Nanos now, Actions& out) {
  if (!is_to_form() || has_failed_ || state_.installing) return;
  std::set<NodeKey> linked;
  for (const auto& [key, peer] : peers_.all()) {
    if (peer.is_up) linked.insert(key);
  }
  formation_.warn_of_conflict(out.warnings);
  if (formation_.is_ready(linked, now)) begin_cluster(now, out);
}

Result<NodeKey> Roles::form(Nanos now, Actions& out) {
  if (has_failed_) return Status(StatusCode::READ_ONLY, obstacle(now));
  if (!storage_.is_fresh() || state_.installing) {
    // The founder applies index 1 as soon as the cluster is on its disk.
    const bool is_founding = role() == Role::kLeader && applier_.applied_index() == 0;
    return is_founding ? peers_.self() : NodeKey{0};
  }
  KVHOST_TRY_ASSIGN(const NodeKey founder, formation_.choose_founder(peers_, now));
  if (founder == peers_.self()) begin_cluster(now, out);
  return founder;
}

void Roles::begin_cluster(Nanos now, Actions& out) {
  log_.begin_cluster(out);
  applier_.begin_cluster();
  peers_.reconnect(out);
  out.log.push_back("formed a new cluster of " + count_text(log_.members().count(), "node"));
  lead(now, out);
}

void Roles::lead_base(Nanos now, Actions& out) {
  KVHOST_ASSERT(log_.last_index() == 1 && state_.promised == log_.base().epoch,
                "the first epoch of a common base is used twice");
  Leader& own = lead(now, out);
  Members wanted = log_.members();
  wanted.chosen_write_quorum = settings_.members.chosen_write_quorum;
  wanted.chosen_read_quorum = settings_.members.chosen_read_quorum;
  if (wanted != log_.members()) own.changes().order_members(wanted, out);
}

Leader& Roles::lead(Nanos now, Actions& out) {
  KVHOST_INVARIANT(!storage_.is_fresh() && !state_.installing,
                   "a node leads without the cluster's data");
  leadership_.epoch = state_.promised;
  return role_.emplace<Leader>(settings_, storage_, log_, peers_, applier_, retention_, leadership_,
                               now, out);
}

}  // namespace kvhost::leader_follower
