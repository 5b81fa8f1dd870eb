#include "protocol/replica.hpp"

#include <algorithm>
#include <type_traits>
#include <utility>

#include "kvhost/assert.hpp"

namespace kvhost::leader_follower {
namespace {

constexpr Nanos kCutInterval = 1 * kSecond;

template <typename Type, typename... Others>
constexpr bool kIsOneOf = (std::is_same_v<Type, Others> || ...);

}  // namespace

Replica::Replica(ReplicaSettings settings, Recovered recovered)
    : settings_(std::move(settings)),
      leads_base_(recovered.leads_base),
      storage_(std::move(recovered.state)),
      log_(settings_, storage_, recovered.applied),
      applier_(settings_, storage_, log_, peers_, recovered.applied) {
  leadership_.accepted = leadership_.epoch = std::max(log_.last().epoch, state().reign);
  leadership_.next_round = settings_.seed / 2 + 1;
  for (auto& entry : recovered.entries) restore(std::move(entry));
}

void Replica::restore(Entry entry) {
  leadership_.accepted = leadership_.epoch = std::max(leadership_.accepted, entry.epoch());
  log_.restore(std::move(entry));
}

// ---- inputs

void Replica::start(Nanos now, Actions& out) {
  leadership_.leaderless_since = now;
  if (leads_base_) roles_.lead_base(now, out);
  roles_.maybe_form(now, out);
  settle(now, out);
}

void Replica::tick(Nanos now, Actions& out) {
  if (roles_.has_failed()) return;
  roles_.tick(/*may_resume=*/!handover_.is_active(), now, out);
  if (Leader* const own = roles_.as_leader()) {
    own->tick(now, out);
    handover_.start_if_corrupt(*own, now, out);
    handover_.tick_as_leader(*own, now, out);
  } else {
    handover_.tick_deposed(leader(), now, out);
  }
  expire_held(now, out);
  if (Leader* const own = roles_.as_leader()) own->reads().tick(now, out);
  requests_.expire_forwarded(now, out);
  roles_.maybe_form(now, out);
  if (Follower* const follower = roles_.as_follower()) follower->tick(now, out);
  applier_.set_rebuilding(may_rebuild(leader()));
  if (now / kCutInterval != (now - std::min(now, settings_.heartbeat)) / kCutInterval) {
    cut_log(now, out);
  }
}

void Replica::settle(Nanos now, Actions& out) {
  if (roles_.has_failed()) return;
  Leader* const own = roles_.as_leader();
  requests_.begin_held(now, [&](Held& held) { return begin(held, now, out); });
  storage_.flush_appends(out);
  if (own != nullptr && own->advance_commit(out)) roles_.end_promotion(Status::ok(), out);
  applier_.finish_force(out);
  applier_.emit_applies(out);
  requests_.serve_reads(now, out);
  if (own != nullptr) {
    own->replicator().feed_all(now, out);
    own->reads().ask_positions(now, out);
    own->reads().serve_reads(out);
  }
  if (Follower* const follower = roles_.as_follower()) follower->acknowledge(out);
  storage_.flush_appends(out);
  KVHOST_INVARIANT(durable_index() <= log_.last_index(),
                   "the durable index is beyond the end of the log");
  log_.forget(std::min(applied_index(), durable_index()));
  // A follower that cannot apply its backlog yet must still be able to take further entries.
  if (own == nullptr && applier_.handed_out_index() == applied_index() && log_.is_backlog_full()) {
    log_.forget(durable_index());
  }
}

void Replica::greeted(const PeerHello& hello, Nanos now, Actions& out) {
  if (hello.key() == self()) return;
  if (is_fresh()) return roles_.formation().greeted(hello, now);
  if (!peers_.learns_of_removal(hello, out)) return;
  roles_.end_promotion(Status(StatusCode::NOT_SUPPORTED, obstacle(now)), out);
  roles_.become_follower(out);
}

void Replica::peer_up(const PeerHello& hello, Nanos now, Actions& out) {
  peers_.up(hello, now, out);
  if (is_fresh()) roles_.formation().greeted(hello, now);
  if (Leader* const own = roles_.as_leader()) own->replicator().peer_up(hello.key());
  if (Candidate* const candidate = roles_.as_candidate()) candidate->peer_up();
  roles_.maybe_form(now, out);
}

void Replica::peer_down(NodeKey peer, Nanos now, Actions& out) {
  peers_.down(peer);
  requests_.peer_down(peer, now, out);
  if (Leader* const own = roles_.as_leader()) own->replicator().peer_down(peer);
  if (role() == Role::kFollower && leader() == peer) roles_.as_follower()->lose_leader(now, out);
}

void Replica::journal_done(uint64_t sequence, Nanos now, Actions& out) {
  if (storage_.done(sequence) && role() == Role::kFollower) roles_.as_follower()->entries_durable();
  storage_.run_continuations(sequence, now, out);
}

// At most one of these has asked for the entries.
void Replica::log_read(uint64_t ticket, std::vector<Entry> entries, Nanos now, Actions& out) {
  applier_.log_read(ticket, entries, out);
  voter_.log_read(ticket, entries, out);
  if (Leader* const own = roles_.as_leader()) own->replicator().log_read(ticket, entries, now, out);
}

void Replica::cut_log(Nanos now, Actions& out) {
  const uint64_t limit =
      std::min({applier_.discardable_index(), durable_index(), retention_.limit(now)});
  if (erasure_) return log_.cut_for_erasure(erasure_->cut(limit, streamed_index(now), now), out);
  uint64_t needed = limit;
  if (role() == Role::kLeader) {
    for (const auto& member : others()) needed = std::min(needed, match_index(member.key()));
  }
  log_.cut_log(limit, needed, out);
}

void Replica::set_erasing(bool is_erasing) {
  if (!is_erasing) return erasure_.reset();
  if (!erasure_) erasure_.emplace();
}

// The highest index that every follower has which is fetching entries from this node.
uint64_t Replica::streamed_index(Nanos now) {
  uint64_t index = log_.last_index();
  Leader* const own = roles_.as_leader();
  if (own == nullptr) return index;
  for (const Member& member : others()) {
    const NodeKey key = member.key();
    if (peers_.is_heard(key, now) && own->replicator().can_catch_up(key)) {
      index = std::min(index, match_index(key));
    }
  }
  return index;
}

// ---- messages

void Replica::receive(NodeKey from, Message message, Nanos now, Actions& out) {
  Peer* const peer = peers_.find(from);
  if (roles_.has_failed() || peer == nullptr || !peers_.counts(*peer, message)) return;
  peer->last_heard = now;
  std::visit(
      [&]<typename Body>(Body& body) {
        // The node's Transfers handles the messages of a checkpoint.
        if constexpr (!kIsOneOf<Body, CheckpointOffer, CheckpointChunk, CheckpointEnd>) {
          on(from, body, now, out);
        }
      },
      message);
}

void Replica::on(NodeKey from, Append& message, Nanos now, Actions& out) {
  if (message.epoch < state().promised || (role() == Role::kLeader && message.epoch == epoch())) {
    return voter_.reject_stale(from, std::move(message), now, out);
  }
  // Who has not joined promises only what it is asked for: leaders of two lives may court it.
  if (!is_fresh()) roles_.adopt(message.epoch, out);
  if (roles_.is_promoting()) {
    roles_.end_promotion(Status(StatusCode::CONFLICT, "another leader is active"), out);
  }
  if (role() != Role::kFollower) roles_.become_follower(out);
  // The first answer on a new link must already show the rebuild to a leader before 0.6.0.
  applier_.set_rebuilding(may_rebuild(from));
  if (const Status merged = roles_.as_follower()->on_append(from, message, now, out); !merged) {
    roles_.fail(merged, out);
  }
}

void Replica::on(NodeKey from, AppendReply& message, Nanos now, Actions& out) {
  if (message.promised > state().promised) {
    // Somebody was promised more; whether somebody leads by it will show.
    leadership_.leaderless_since = now;
    if (message.accepted > leadership_.accepted) storage_.state().reign = {};
    return roles_.adopt(message.promised, out);
  }
  if (role() != Role::kLeader) return;
  const Status agreed = roles_.as_leader()->replicator().on_append_reply(from, message, now);
  if (!agreed) roles_.fail(agreed, out);
}

void Replica::on(NodeKey from, GrantAsk& message, Nanos now, Actions& out) {
  if (voter_.refuses_grant(from, message, leader(), out)) return;
  // Whoever led and grants takes the office back when it has heard of no candidate for as long as
  // it waits after a start.
  leadership_.leaderless_since = now;
  if (message.epoch > state().promised) {
    roles_.adopt(message.epoch, out);
    roles_.become_follower(out);
  }
  voter_.grant(from, message.epoch, now, out);
}

void Replica::on(NodeKey from, GrantReply& message, Nanos now, Actions& out) {
  if (role() != Role::kCandidate) return;
  roles_.act_on(roles_.as_candidate()->on_grant_reply(from, message, now, out), now, out);
}

void Replica::on(NodeKey from, FetchAsk& message, Nanos, Actions& out) {
  voter_.on_fetch_ask(from, message, out);
}

void Replica::on(NodeKey from, FetchReply& message, Nanos now, Actions& out) {
  if (role() != Role::kCandidate) return;
  roles_.act_on(roles_.as_candidate()->on_fetch_reply(from, message, now, out), now, out);
}

void Replica::on(NodeKey from, PositionAsk& message, Nanos now, Actions& out) {
  roles_.adopt(message.epoch, out);
  voter_.on_position_ask(from, message, now, out);
}

void Replica::on(NodeKey from, PositionReply& message, Nanos now, Actions& out) {
  if (message.promised > state().promised) {
    leadership_.leaderless_since = now;
    return roles_.adopt(message.promised, out);
  }
  if (Leader* const own = roles_.as_leader()) own->reads().on_position_reply(from, message);
}

void Replica::on(NodeKey from, Forward& message, Nanos now, Actions& out) {
  forwarded(from, std::move(message), now, out);
}

void Replica::on(NodeKey from, ForwardReply& message, Nanos now, Actions& out) {
  requests_.on_forward_reply(from, message, now, out);
}

void Replica::on(NodeKey, TakeOver& message, Nanos now, Actions& out) {
  if (message.epoch != epoch() || role() != Role::kFollower || is_corrupt()) return;
  roles_.take_over(now, out);
}

void Replica::on(NodeKey from, CheckpointAsk& message, Nanos now, Actions& out) {
  if (message.transfer != 0 || !is_serving()) return;
  roles_.as_leader()->replicator().on_rebuild_ask(from, now, out);
}

// ---- requests

void Replica::propose(Origin origin, Nanos deadline, std::vector<DraftPayload> batches, Nanos now,
                      Actions& out) {
  submit({origin, ForwardKind::kPropose, 0, deadline, std::move(batches)}, now, out);
}

void Replica::read(Origin origin, uint32_t level, Nanos deadline, Nanos now, Actions& out,
                   bool on_follower) {
  Held held{origin, ForwardKind::kBarrier, level, deadline};
  held.reads_on_follower = on_follower;
  submit(std::move(held), now, out);
}

void Replica::forwarded(NodeKey from, Forward request, Nanos now, Actions& out) {
  if (!requests_.is_new(from, request.request)) return;
  const Origin origin{from, request.request};
  const Nanos deadline = now + std::min<Nanos>(request.timeout_ns, kSecond * 24 * 3600);
  if (request.kind == ForwardKind::kPropose) {
    propose(origin, deadline, std::move(request.batches), now, out);
  } else if (request.kind == ForwardKind::kBarrier) {
    read(origin, request.read_level, deadline, now, out);
  }
}

void Replica::submit(Held held, Nanos now, Actions& out) {
  held.start_waiting(now, settings_.hold_limit);
  if (requests_.held_count() == 0 && begin(held, now, out)) return;
  requests_.hold(std::move(held), out);
}

// True when the request went on its way, or was refused.
bool Replica::begin(Held& held, Nanos now, Actions& out) {
  if (roles_.has_failed()) {
    held.refuse(Status(StatusCode::READ_ONLY, "the node's journal has failed"), out);
    return true;
  }
  if (role() != Role::kLeader) return requests_.forward(held, leader(), now, out);
  return !handover_.holds_requests() && roles_.as_leader()->begin(held, now, out);
}

void Replica::expire_held(Nanos now, Actions& out) {
  for (const Held& held : requests_.take_expired(now)) {
    ++leadership_.counters.quorum_failures;
    const std::string why = obstacle(now);
    held.refuse(Status(StatusCode::NO_QUORUM, why.empty() ? "the leader " + name_of(leader()) +
                                                                " did not accept the request"
                                                          : why),
                out);
  }
}

// ---- commands for the leader

Leader* Replica::leader_for(Origin command, Nanos now, Actions& out) {
  if (is_serving()) return roles_.as_leader();
  const std::string why = obstacle(now);
  out.end_command(command,
                  Status(StatusCode::NO_QUORUM,
                         why.empty() ? settings_.node_id + " is no longer the leader" : why));
  return nullptr;
}

void Replica::transfer(Origin origin, NodeKey to, Nanos now, Actions& out) {
  if (Leader* const own = leader_for(origin, now, out)) handover_.start(*own, origin, to, now, out);
}

void Replica::add_member(Origin origin, Member member, Nanos now, Actions& out) {
  if (Leader* const own = leader_for(origin, now, out)) {
    own->changes().add(origin, std::move(member), now, out);
  }
}

void Replica::remove_member(Origin origin, NodeKey member, Nanos now, Actions& out) {
  if (Leader* const own = leader_for(origin, now, out)) {
    own->changes().remove(origin, member, obstacle(now), now, out);
  }
}

void Replica::cancel_join(NodeKey member, const Status& why, Actions& out) {
  if (Leader* const own = roles_.as_leader()) own->changes().cancel_join(member, why, out);
}

// ---- corruption stays local to one node. Peers get a checkpoint in place of unreadable log
// entries. A replica with corrupt tables gives up the leadership, keeps its log and its promises,
// and installs a checkpoint from the next leader.

void Replica::log_unreadable(const LogRead& read, const Status& why, Actions& out) {
  if (applier_.log_unreadable(read, why, out)) stall(why.with_context("journal"), out);
}

void Replica::state_corrupt(const Status& why, Actions& out) {
  if (is_corrupt()) return;
  applier_.set_corrupt(why, out);
  if (role() != Role::kLeader) return;
  if (const Member* const joining = roles_.as_leader()->changes().subject()) {
    cancel_join(
        joining->key(),
        why.with_context("the leader cannot send a checkpoint, because its data is corrupt"), out);
  }
}

bool Replica::may_rebuild(NodeKey from) const {
  if (!is_corrupt() || role() != Role::kFollower) return false;
  const Peer* const source = peers_.find(from);
  return source != nullptr && !source->hello.is_corrupt() &&
         (!settings_.may_rebuild_from || settings_.may_rebuild_from(source->hello.id));
}

void Replica::apply_failed(const Status& why, Actions& out) {
  applier_.take_back(out);
  stall(why, out);
}

void Replica::stall(const Status& why, Actions& out) {
  applier_.stall(out);
  state_corrupt(why, out);
  if (Leader* const own = roles_.as_leader()) own->on_stall(out);
}

// ---- checkpoints

bool Replica::accepts_checkpoint(const CheckpointOffer& offer) const {
  return !roles_.has_failed() && applier_.accepts_checkpoint(offer, role() == Role::kFollower);
}

void Replica::finish_install(Nanos now, Actions& out) {
  if (!state().installing) return;
  leadership_.accepted = std::max(leadership_.accepted, applier_.finish_install(out).epoch);
  if (Follower* const follower = roles_.as_follower()) follower->finish_install(now, out);
}

std::optional<CheckpointOffer> Replica::offer_at(uint64_t index) const {
  return role() == Role::kLeader ? roles_.as_leader()->offer_at(index) : std::nullopt;
}

void Replica::retain_for_checkpoint(NodeKey peer, uint64_t index) {
  retention_.transfer(peer, index);
  if (Leader* const own = roles_.as_leader()) own->changes().checkpoint_began(peer);
}

void Replica::checkpoint_moves(NodeKey peer, uint64_t bytes, Nanos now) {
  if (Leader* const own = roles_.as_leader()) own->changes().checkpoint_moves(peer, bytes, now);
}

void Replica::checkpoint_ended(NodeKey peer, const Status& outcome, Nanos now) {
  retention_.end(peer, outcome.is_ok(), now);
  peers_.checkpoint_ended(peer, outcome, now);
}

// ---- views

uint64_t Replica::leader_commit_index() const {
  if (const Follower* const follower = roles_.as_follower()) return follower->leader_commit();
  return is_serving() ? commit_index() : 0;
}

uint64_t Replica::match_index(NodeKey peer) const {
  return role() == Role::kLeader ? roles_.as_leader()->replicator().match(peer) : 0;
}

// Who is being removed is asked until that is committed.
std::vector<Member> Replica::others() const {
  std::vector<Member> list;
  const auto add = [&](const Member& member) {
    const bool is_listed = std::find(list.begin(), list.end(), member) != list.end();
    if (member.key() != self() && !is_listed) list.push_back(member);
  };
  for (const Members* const all : log_.deciding()) {
    for (const auto& member : all->nodes) add(member);
  }
  const Member* const subject =
      role() == Role::kLeader ? roles_.as_leader()->changes().subject() : nullptr;
  if (subject != nullptr) add(*subject);
  return list;
}

std::vector<Member> Replica::targets() const {
  std::vector<Member> all = others();
  for (Member& member : all) member.address = settings_.address_of(member);
  return all;
}

}  // namespace kvhost::leader_follower
