// Who may link up, changes of members one at a time through the log, handing the office over, and
// the joining of a node by a checkpoint.
#include <algorithm>
#include <utility>

#include "protocol/replica.hpp"

namespace kvhost::leader_follower {
namespace {

// Between two attempts to bring a peer up to date by a checkpoint.
constexpr Nanos kCheckpointPause = 500 * kMillisecond;
// The pause doubles up to this many times while the attempts fail.
constexpr uint32_t kMostDoublings = 5;
// Whoever lacks fewer entries has them all in a moment.
constexpr uint64_t kNear = 1024;
// Of a promotion: what a new node has to begin, or to go on, with its copy.
constexpr Nanos kJoinTimeouts = 60;
constexpr uint32_t kMostCopies = 10;

}  // namespace

PeerHello Replica::own_hello(const std::string& advertise) const {
  PeerDetails details;
  details.is_seed = is_fresh() && settings_.is_seed;
  details.is_corrupt = is_corrupt();
  details.last = log_.last();
  if (const auto epoch = log_.epoch_at(commit_); epoch && !is_fresh()) {
    details.committed = {*epoch, commit_};
    for (const Member& member : members_at(commit_).nodes) details.members.push_back(member.key());
  }
  return {settings_.node_id, state_.identity,        state_.incarnation,
          advertise,         settings_.data_version, std::move(details)};
}

void Replica::greeted(const PeerHello& hello, Nanos now, Actions& out) {
  if (hello.key() == self_) return;
  if (is_fresh()) return formation_.greeted(hello, now);
  if (hello.incarnation != state_.incarnation || !hello.details || !is_member()) return;
  const PeerDetails& details = *hello.details;
  // A log that covers the peer's position knows that membership, and any later one.
  if (details.members.empty() || log_.covers(details.committed) ||
      std::find(details.members.begin(), details.members.end(), self_) != details.members.end()) {
    return;
  }
  state_.removed_at = details.committed;
  put_state(out);
  end_candidacy(Status(StatusCode::NOT_SUPPORTED, obstacle(now)), out);
  become_follower(0, out);
  out.warnings.push_back(hello.id + " reports that " + settings_.node_id +
                         " was removed from the cluster; this node no longer serves requests");
}

// Such a peer may have joined, or replaced another node, in entries that this node has not seen.
bool Replica::is_ahead(const PeerHello& hello) const {
  return hello.incarnation == state_.incarnation && hello.details &&
         hello.details->last > log_.last();
}

bool Replica::is_welcome(const PeerHello& hello) const {
  const auto peer = peers_.find(hello.key());
  if (decides(hello.key()) || (peer != peers_.end() && peer->second.is_learner)) return true;
  if (hello.incarnation == 0) return false;
  // The configuration file of a node that has not joined may predate the current members.
  if (is_fresh() || hello.key() == leader_ || is_ahead(hello)) return true;
  // A level 1 node does not report its position. Only a node without a leader can be out of date.
  return !hello.details && hello.incarnation == state_.incarnation && leader_ == 0;
}

Status Replica::admit(const PeerHello& hello) const {
  const NodeKey key = hello.key();
  if (key == self_) {
    return {StatusCode::CONFLICT, "two nodes have the id \"" + hello.id +
                                      "\": give each node of the cluster its own [node] id"};
  }
  const auto peer = peers_.find(key);
  if (!is_welcome(hello)) {
    return {StatusCode::NOT_SUPPORTED, "\"" + hello.id +
                                           "\" is not a member of the cluster according to " +
                                           settings_.node_id + ": add it with `kvctl cluster add`"};
  }
  if (hello.incarnation != 0 && state_.incarnation != 0 &&
      hello.incarnation != state_.incarnation) {
    return {StatusCode::CONFLICT,
            "\"" + hello.id + "\" and " + settings_.node_id +
                " belong to different incarnations of the cluster (it was formed again, or a node "
                "was promoted with --force); decide whose data to discard, and restart that node "
                "with an empty data directory"};
  }
  if (hello.incarnation == 0 && hello.data_version != 0 && state_.incarnation != 0) {
    return {StatusCode::CONFLICT,
            "\"" + hello.id +
                "\" holds data from outside this cluster, which joining would erase: to let it "
                "join, start it with an empty data directory"};
  }
  const auto known = state_.known.find(key);
  // Who was replaced while this node was away has joined by a leader's checkpoint; one that has not
  // joined may have lost what it had acknowledged.
  const bool has_joined = hello.incarnation != 0 && hello.incarnation == state_.incarnation;
  const bool may_differ =
      known != state_.known.end() && has_joined && (known->second == 0 || is_ahead(hello));
  if (known != state_.known.end() && known->second != hello.identity && !may_differ) {
    return {StatusCode::CONFLICT,
            "\"" + hello.id +
                "\" has a different data directory than before: either it lost its data, or two "
                "nodes share its id. To replace a lost node, run `kvctl cluster remove " +
                hello.id + "`, then add an empty node with a new id"};
  }
  if (peer != peers_.end() && peer->second.is_up && peer->second.hello.identity != hello.identity) {
    return {StatusCode::CONFLICT, "two nodes have the id \"" + hello.id + "\""};
  }
  return {};
}

// Who is being removed is asked until that is committed.
std::vector<Member> Replica::others() const {
  std::vector<Member> list;
  const auto add = [&](const Member& member) {
    const bool is_listed = std::find(list.begin(), list.end(), member) != list.end();
    if (member.key() != self_ && !is_listed) list.push_back(member);
  };
  for (const Members* const all : deciding()) {
    for (const auto& member : all->nodes) add(member);
  }
  if (change_) add(change_->member);
  return list;
}

// ---- changes of members

std::string Replica::change_under_way() const {
  const std::string words = "another membership change is in progress";
  if (!change_ || change_->index != 0) return words;
  return words + ": " + change_->member.id + " at " + change_->member.address +
         " is joining; run kvctl cluster remove " + change_->member.id + " to cancel that";
}

void Replica::add_member(Origin origin, Member member, Nanos now, Actions& out) {
  const auto refuse_change = [&](StatusCode code, std::string why) {
    answer(origin, ForwardKind::kCommand, Status(code, std::move(why)), out);
  };
  if (!is_serving()) return refuse_change(StatusCode::NO_QUORUM, why_not_serving(now));
  if (change_ || configs_.back().index > commit_) {
    return refuse_change(StatusCode::CONFLICT, change_under_way());
  }
  if (members().contains(member.key())) {
    return refuse_change(StatusCode::CONFLICT, member.id + " is already a member");
  }
  if (member.id.empty() || member.address.empty()) {
    return refuse_change(StatusCode::INVALID_ARGUMENT, "a new member needs an id and an address");
  }
  if (is_corrupt()) {
    return refuse_change(StatusCode::CORRUPTION,
                         "the leader cannot send a checkpoint, because its "
                         "data is corrupt: " +
                             corruption_.message());
  }
  peers_[member.key()].is_learner = true;
  change_ = Change{origin, 0, std::move(member), now + kJoinTimeouts * settings_.promotion_timeout};
  out.members_changed = true;
}

void Replica::remove_member(Origin origin, NodeKey member, Nanos now, Actions& out) {
  const auto refuse_change = [&](StatusCode code, std::string why) {
    answer(origin, ForwardKind::kCommand, Status(code, std::move(why)), out);
  };
  if (!is_serving()) return refuse_change(StatusCode::NO_QUORUM, why_not_serving(now));
  if (change_ && change_->index == 0 && change_->member.key() == member) {
    end_change(Status(StatusCode::CANCELLED,
                      change_->member.id + " was removed before it finished joining"),
               out);
    return answer(origin, ForwardKind::kCommand, Status::ok(), out);
  }
  if (change_ || configs_.back().index > commit_) {
    return refuse_change(StatusCode::CONFLICT, change_under_way());
  }
  const Member* const leaving = members().find(member);
  if (leaving == nullptr)
    return refuse_change(StatusCode::INVALID_ARGUMENT, "the node is not a member of the cluster");
  if (member == self_) {
    return refuse_change(
        StatusCode::NOT_SUPPORTED,
        "cannot remove the leader: run `kvctl cluster transfer-leader NODE` first");
  }
  Members fewer = members();
  fewer.erase(member);
  if (const Status fits = fewer.check(); !fits) {
    return answer(origin, ForwardKind::kCommand, fits, out);
  }
  // Those of before decide about the change, and those of after it about all that follows.
  if (!has_write_quorum(now)) return refuse_change(StatusCode::NO_QUORUM, obstacle(now));
  if (!is_reachable(fewer, now)) {
    return refuse_change(StatusCode::NO_QUORUM,
                         "removing " + leaving->id + " would leave fewer than write_quorum = " +
                             std::to_string(fewer.write_quorum()) +
                             " reachable nodes: remove an unreachable node first");
  }
  change_ = Change{origin, log_.last_index() + 1, *leaving, now + settings_.promotion_timeout};
  order_members(std::move(fewer), out);
}

void Replica::cancel_join(NodeKey member, const Status& why, Actions& out) {
  if (change_ && change_->index == 0 && change_->member.key() == member) end_change(why, out);
}

void Replica::order_members(Members members, Actions& out) {
  order(EntryKind::kMembers, draft_payload(members.encode()));
  out.members_changed = true;
}

// The quorums of the leader's file hold. They change as members do: those of before and those of
// after agree on it.
void Replica::adjust_quorums(Nanos now, Actions& out) {
  if (!is_serving() || configs_.back().index > commit_) return;
  Members wanted = members();
  wanted.chosen_write_quorum = settings_.members.chosen_write_quorum;
  wanted.chosen_read_quorum = settings_.members.chosen_read_quorum;
  if (wanted == members() || !wanted.check() || !is_reachable(wanted, now)) return;
  out.log.push_back("changing the quorums to match this node's configuration: write_quorum " +
                    std::to_string(wanted.write_quorum()) + ", read_quorum " +
                    std::to_string(wanted.read_quorum()));
  order_members(std::move(wanted), out);
}

void Replica::change_tick(Nanos now, Actions& out) {
  if (!change_) return adjust_quorums(now, out);
  const auto at = peers_.find(change_->member.key());
  // A copy takes as long as it takes: the time runs while the new node gets no further than before.
  if (change_->index == 0 && at != peers_.end() && at->second.match > change_->match) {
    change_->match = at->second.match;
    change_->deadline = now + kJoinTimeouts * settings_.promotion_timeout;
  }
  if (now >= change_->deadline) {
    return end_change(
        change_->index == 0
            ? Status(StatusCode::DEADLINE_EXCEEDED, change_->member.id +
                                                        " did not catch up: check that it is "
                                                        "running with an empty data directory at " +
                                                        change_->member.address)
            : Status(StatusCode::OUTCOME_UNKNOWN, "the membership change is not committed yet"),
        out);
  }
  if (change_->index != 0 || !is_serving()) return;
  constexpr uint64_t kClose = 1000;
  if (at == peers_.end() || !at->second.is_usable || at->second.match == 0 ||
      at->second.match + kClose < log_.last_index()) {
    return;
  }
  Members more = members();
  more.insert(change_->member);
  // From now on it can acknowledge, and must not come back emptied.
  if (remember(at->second)) put_state(out);
  change_->index = log_.last_index() + 1;
  order_members(std::move(more), out);
}

void Replica::on_members_committed(Nanos, Actions& out) {
  const Members& now_members = members();
  for (auto& [key, peer] : peers_) {
    if (now_members.contains(key)) peer.is_learner = false;
  }
  out.members_changed = true;
  if (configs_.size() > 1 && configs_[configs_.size() - 2].members != now_members) {
    // The same members once more. Nobody remembers what was committed; this entry in a log says
    // after a restart that the change was, and that those of before are asked no more.
    if (change_ && change_->index != 0) change_->index = log_.last_index() + 1;
    return order_members(Members(now_members), out);
  }
  if (change_ && change_->index != 0 && change_->index <= commit_) end_change(Status::ok(), out);
}

void Replica::end_change(const Status& status, Actions& out) {
  if (!change_) return;
  const Change ended = std::move(*change_);
  change_.reset();
  if (ended.index == 0) {
    const auto at = peers_.find(ended.member.key());
    if (at != peers_.end()) at->second.is_learner = false;
    // It may come again, emptied, unless another leader has made a member of it.
    if (!decides(ended.member.key()) && state_.known.erase(ended.member.key()) != 0) put_state(out);
    out.members_changed = true;
  }
  answer(ended.origin, ForwardKind::kCommand, status, out);
}

// ---- handing the office over

void Replica::transfer(Origin origin, NodeKey to, Nanos now, Actions& out) {
  if (to == self_ && is_serving()) return answer(origin, ForwardKind::kCommand, Status::ok(), out);
  if (!is_serving()) {
    return answer(origin, ForwardKind::kCommand,
                  Status(StatusCode::NO_QUORUM, why_not_serving(now)), out);
  }
  const auto at = peers_.find(to);
  if (!members().contains(to) || at == peers_.end() || !at->second.is_usable) {
    return answer(origin, ForwardKind::kCommand,
                  Status(StatusCode::INVALID_ARGUMENT,
                         name_of(to) + " is not a reachable member of the cluster"),
                  out);
  }
  if (at->second.hello.is_corrupt()) {
    return answer(
        origin, ForwardKind::kCommand,
        Status(StatusCode::CONFLICT,
               name_of(to) +
                   " is rebuilding its corrupt data from a peer: try again when it has finished"),
        out);
  }
  if (transfer_) {
    return answer(origin, ForwardKind::kCommand,
                  Status(StatusCode::CONFLICT, "another leadership transfer is in progress"), out);
  }
  transfer_ = Transfer{origin, to, now + settings_.promotion_timeout, 0, 0, 0, false};
  hold_for_transfer(now);
}

// For a moment only, less than makes them fail: when the other does not take over meanwhile, this
// node leads on and tries again.
void Replica::hold_for_transfer(Nanos now) {
  if (transfer_->held_since != 0) {
    if (now - transfer_->held_since < settings_.hold_limit / 2) return;
    transfer_->held_since = 0;
    transfer_->not_before = now + settings_.hold_limit;
  }
  const Peer& peer = peers_[transfer_->to];
  const bool is_near = peer.mode == Peer::Mode::kStream &&
                       log_.last_index() - std::min(log_.last_index(), peer.match) < kNear;
  if (is_near && now >= transfer_->not_before) transfer_->held_since = now;
}

void Replica::transfer_tick(Nanos now, Actions& out) {
  if (!transfer_) return;
  const auto end = [&](const Status& status) {
    const Origin origin = transfer_->origin;
    transfer_.reset();
    answer(origin, ForwardKind::kCommand, status, out);
  };
  if (role_ != Role::kLeader && leader_ == transfer_->to) return end(Status::ok());
  const auto at = peers_.find(transfer_->to);
  const bool is_linked = at != peers_.end() && at->second.is_usable;
  if (role_ != Role::kLeader) {
    if (!std::exchange(transfer_->is_deposed, true)) {
      transfer_->deadline = std::min(transfer_->deadline, now + 2 * settings_.peer_timeout);
    }
    if (is_linked && now < transfer_->deadline) return;
    return end(Status(StatusCode::OUTCOME_UNKNOWN,
                      name_of(transfer_->to) + " did not take over as leader in time"));
  }
  const auto keep_leading = [&](const std::string& why) {
    // Whoever was asked may still come.
    const auto code =
        transfer_->asked == 0 ? StatusCode::DEADLINE_EXCEEDED : StatusCode::OUTCOME_UNKNOWN;
    end(Status(code,
               name_of(transfer_->to) + why + "; " + settings_.node_id + " remains the leader"));
  };
  if (!is_linked || now - at->second.last_heard > settings_.peer_timeout) {
    return keep_leading(" is no longer reachable");
  }
  if (now >= transfer_->deadline) return keep_leading(" did not take over as leader in time");
  hold_for_transfer(now);
  const Peer& peer = at->second;
  if (peer.match != log_.last_index() || commit_ != log_.last_index()) return;
  if (transfer_->asked != 0 && now - transfer_->asked < settings_.heartbeat) return;
  transfer_->asked = now;
  send(transfer_->to, TakeOver{epoch_}, out);
}

// ---- checkpoints

std::optional<CheckpointOffer> Replica::offer_at(uint64_t index) const {
  const auto epoch = log_.epoch_at(index);
  if (role_ != Role::kLeader || !epoch) return std::nullopt;
  CheckpointOffer offer;
  offer.epoch = epoch_;
  offer.incarnation = state_.incarnation;
  offer.position = {*epoch, index};
  offer.now_ms = last_stamp_ms_;
  offer.members = members_at(index);
  return offer;
}

bool Replica::accepts_checkpoint(const CheckpointOffer& offer) const {
  if (has_failed_ || offer.incarnation == 0 || state_.installing) return false;
  if (offer.epoch < state_.promised) return false;
  if (is_fresh()) return !settings_.is_seed;
  const uint64_t lowest = is_corrupt() ? handed_out_ : commit_ + 1;
  return offer.incarnation == state_.incarnation && role_ == Role::kFollower &&
         offer.position.index >= lowest;
}

uint64_t Replica::begin_install(const CheckpointOffer& offer, Actions& out) {
  HardState::Install install;
  install.incarnation = offer.incarnation;
  install.promised = std::max(offer.epoch, state_.promised);
  install.base = {offer.position, offer.members, offer.now_ms};
  state_.installing = std::move(install);
  return put_state(out);
}

void Replica::finish_install(Nanos now, Actions& out) {
  if (!state_.installing) return;
  const HardState::Install install = std::move(*state_.installing);
  state_.installing.reset();
  const bool has_joined = is_fresh();
  state_.incarnation = install.incarnation;
  state_.promised = std::max(state_.promised, install.promised);
  state_.reign = {};  // it came from a later leader
  // Some may have been replaced meanwhile.
  for (auto& [key, identity] : state_.known) identity = 0;
  const uint64_t index = install.base.position.index;
  if (!has_joined && log_.covers(install.base.position)) {
    // The entries above the checkpoint may have counted towards a write quorum.
    move_base(install.base, out);
    promise_sequence_ = next_sequence_ - 1;
  } else {
    state_.base = install.base;
    JournalOp op;
    op.kind = JournalOp::Kind::kReset;
    op.index = index;
    push(std::move(op), out);
    promise_sequence_ = put_state(out);
    unsynced_.clear();
    log_.reset(install.base.position);
    reset_configs();
    durable_ = index;
    last_batch_ = std::min(last_batch_, index);
  }
  applied_ = handed_out_ = index;
  commit_ = std::max(commit_, index);
  corruption_ = {};
  is_stalled_ = false;
  apply_ticket_ = unreadable_ = 0;
  state_durable_ = 0;
  verified_ = 0;
  last_stamp_ms_ = std::max(last_stamp_ms_, install.base.now_ms);
  accepted_ = std::max(accepted_, install.base.position.epoch);
  leader_ = 0;
  leaderless_since_ = now;
  out.greet_anew = true;
  out.role_changed = out.members_changed = true;
  out.log.push_back(std::string(has_joined ? "joined the cluster" : "caught up") +
                    " by installing a checkpoint at " + to_string(install.base.position));
}

void Replica::abandon_install(Actions& out) {
  if (!state_.installing) return;
  state_.installing.reset();
  put_state(out);
}

void Replica::retain_for_checkpoint(NodeKey peer, uint64_t index) {
  retention_.transfer(peer, index);
  if (!change_ || change_->member.key() != peer) return;
  change_->copied_bytes = 0;
  ++change_->copies;
}

void Replica::checkpoint_moves(NodeKey key, uint64_t bytes, Nanos now) {
  if (!change_ || change_->member.key() != key || bytes <= change_->copied_bytes) return;
  // A copy that ends badly again and again takes its time from what is left.
  if (change_->copies > kMostCopies) return;
  change_->copied_bytes = bytes;
  change_->deadline = now + kJoinTimeouts * settings_.promotion_timeout;
}

void Replica::checkpoint_ended(NodeKey key, const Status& outcome, Nanos now) {
  retention_.end(key, outcome.is_ok(), now);
  const auto at = peers_.find(key);
  if (at == peers_.end() || at->second.mode != Peer::Mode::kCheckpoint) return;
  at->second.mode = Peer::Mode::kProbe;
  at->second.is_probing = false;
  uint32_t& failures = at->second.failed_checkpoints;
  at->second.not_before = now + (kCheckpointPause << std::min(failures, kMostDoublings));
  failures = outcome.is_ok() ? 0 : failures + 1;
}

}  // namespace kvhost::leader_follower
