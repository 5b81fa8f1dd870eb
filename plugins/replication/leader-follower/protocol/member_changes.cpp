#include "protocol/member_changes.hpp"

#include <utility>

#include "kvhost/assert.hpp"
#include "kvhost/shell_text.hpp"

namespace kvhost::leader_follower {
namespace {

// Of a promotion: what a new node has to begin, or to go on, with its copy.
constexpr Nanos kJoinTimeouts = 60;
constexpr uint32_t kMostCopies = 10;

}  // namespace

std::string MemberChanges::change_under_way() const {
  std::string words = "another membership change is in progress";
  if (!change_ || change_->index != 0) return words;
  return words + ": " + change_->member.id + " at " + change_->member.address +
         " is joining; to cancel, run `kvctl cluster remove " + shell_word(change_->member.id) +
         "`";
}

void MemberChanges::add(Origin origin, Member member, Nanos now, Actions& out) {
  const auto refuse_change = [&](StatusCode code, std::string why) {
    out.end_command(origin, Status(code, std::move(why)));
  };
  if (change_ || log_.is_changing()) {
    return refuse_change(StatusCode::CONFLICT, change_under_way());
  }
  if (log_.members().contains(member.key())) {
    return refuse_change(StatusCode::CONFLICT, member.id + " is already a member");
  }
  if (member.id.empty() || member.address.empty()) {
    return refuse_change(StatusCode::INVALID_ARGUMENT, "a new member needs an id and an address");
  }
  for (const Member& other : log_.members().nodes) {
    const bool is_running = other.key() == peers_.self() || peers_.is_usable(other.key());
    if (!is_running || settings_.address_of(other) != member.address) continue;
    return refuse_change(StatusCode::INVALID_ARGUMENT,
                         member.address + " is the address of " + other.id);
  }
  if (applier_.is_corrupt()) {
    return refuse_change(StatusCode::CORRUPTION,
                         "the leader cannot send a checkpoint, because its "
                         "data is corrupt: " +
                             applier_.corruption().message());
  }
  peers_.all()[member.key()].is_learner = true;
  // A former member may return with tables whose corruption nobody has noticed yet. It can get past
  // this new entry only by a checkpoint, which replaces them.
  log_.order(epoch_, EntryKind::kNothing, draft_payload({}));
  replicator_.set_join_index(log_.last_index());
  change_ = Change{origin, 0, std::move(member), now + kJoinTimeouts * settings_.promotion_timeout};
  out.members_changed = true;
}

void MemberChanges::remove(Origin origin, NodeKey member, const std::string& obstacle, Nanos now,
                           Actions& out) {
  const auto refuse_change = [&](StatusCode code, std::string why) {
    out.end_command(origin, Status(code, std::move(why)));
  };
  if (change_ && change_->index == 0 && change_->member.key() == member) {
    end_change(Status(StatusCode::CANCELLED,
                      change_->member.id + " was removed before it finished joining"),
               out);
    return out.end_command(origin, Status::ok());
  }
  if (change_ || log_.is_changing()) {
    return refuse_change(StatusCode::CONFLICT, change_under_way());
  }
  const Member* const leaving = log_.members().find(member);
  if (leaving == nullptr) {
    return refuse_change(StatusCode::INVALID_ARGUMENT, "the node is not a member of the cluster");
  }
  if (member == peers_.self()) {
    return refuse_change(
        StatusCode::NOT_SUPPORTED,
        "cannot remove the leader: run `kvctl cluster transfer-leader NODE` first");
  }
  Members fewer = log_.members();
  fewer.erase(member);
  if (const Status fits = fewer.check(); !fits) {
    return out.end_command(origin, fits);
  }
  // Those of before decide about the change, and those of after it about all that follows.
  if (!peers_.has_write_quorum(now)) return refuse_change(StatusCode::NO_QUORUM, obstacle);
  if (!peers_.is_reachable(fewer, now)) {
    return refuse_change(
        StatusCode::NO_QUORUM,
        "removing " + leaving->id + " would leave too few reachable nodes for write_quorum (" +
            std::to_string(fewer.write_quorum()) + "); remove an unreachable node first");
  }
  change_ = Change{origin, log_.last_index() + 1, *leaving, now + settings_.promotion_timeout};
  order_members(fewer, out);
}

void MemberChanges::cancel_join(NodeKey member, const Status& why, Actions& out) {
  if (change_ && change_->index == 0 && change_->member.key() == member) end_change(why, out);
}

void MemberChanges::order_members(const Members& members, Actions& out) {
  KVHOST_INVARIANT(!log_.is_changing() || members == log_.members(),
                   "two membership changes are in flight");
  log_.order(epoch_, EntryKind::kMembers, draft_payload(members.encode()));
  out.members_changed = true;
}

// The quorums of the leader's file hold. They change as members do: those of before and those of
// after agree on it.
void MemberChanges::adjust_quorums(Nanos now, Actions& out) {
  if (log_.is_changing()) return;
  Members wanted = log_.members();
  wanted.chosen_write_quorum = settings_.members.chosen_write_quorum;
  wanted.chosen_read_quorum = settings_.members.chosen_read_quorum;
  if (wanted == log_.members() || !wanted.check() || !peers_.is_reachable(wanted, now)) return;
  out.log.push_back("changing the quorums to match this node's configuration: write_quorum " +
                    std::to_string(wanted.write_quorum()) + ", read_quorum " +
                    std::to_string(wanted.read_quorum()));
  order_members(wanted, out);
}

void MemberChanges::tick(bool is_serving, Nanos now, Actions& out) {
  if (!change_) {
    if (is_serving) adjust_quorums(now, out);
    return;
  }
  const Peer* const peer = peers_.find(change_->member.key());
  const uint64_t match = replicator_.match(change_->member.key());
  // A copy takes as long as it takes: the time runs while the new node gets no further than before.
  if (change_->index == 0 && match > change_->match) {
    change_->match = match;
    change_->deadline = now + kJoinTimeouts * settings_.promotion_timeout;
  }
  // Both ends read the whole checkpoint before or after it travels, which shows no progress.
  const Nanos last_tick = std::exchange(change_->last_tick, now);
  if (change_->index == 0 && last_tick != 0 && peer != nullptr && peer->is_up &&
      peer->awaits_checkpoint && change_->copies <= kMostCopies) {
    change_->deadline += now - last_tick;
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
  if (change_->index != 0 || !is_serving) return;
  constexpr uint64_t kClose = 1000;
  if (peer == nullptr || !peer->is_usable || match < replicator_.join_index() ||
      match + kClose < log_.last_index()) {
    return;
  }
  Members more = log_.members();
  more.insert(change_->member);
  // From now on it can acknowledge, and must not come back emptied.
  if (peers_.remember(*peer)) storage_.put_state(out);
  change_->index = log_.last_index() + 1;
  order_members(more, out);
}

void MemberChanges::on_members_committed(Actions& out) {
  const Members& now_members = log_.members();
  for (auto& [key, peer] : peers_.all()) {
    if (now_members.contains(key)) peer.is_learner = false;
  }
  out.members_changed = true;
  if (log_.has_new_members()) {
    // The same members once more. Nobody remembers what was committed; this entry in a log says
    // after a restart that the change was, and that those of before are asked no more.
    if (change_ && change_->index != 0) change_->index = log_.last_index() + 1;
    return order_members(now_members, out);
  }
  if (change_ && change_->index != 0 && change_->index <= log_.commit_index()) {
    end_change(Status::ok(), out);
  }
}

void MemberChanges::end_change(const Status& status, Actions& out) {
  if (!change_) return;
  const Change ended = std::move(*change_);
  change_.reset();
  // If its entry is in the log, the node stays welcome for as long as that entry does.
  if (Peer* const peer = peers_.find(ended.member.key())) peer->is_learner = false;
  if (ended.index == 0) {
    // It may come again, emptied, unless another leader has made a member of it.
    if (!log_.decides(ended.member.key()) &&
        storage_.state().known.erase(ended.member.key()) != 0) {
      storage_.put_state(out);
    }
    out.members_changed = true;
  }
  out.end_command(ended.origin, status);
}

void MemberChanges::checkpoint_began(NodeKey peer) {
  if (!change_ || change_->member.key() != peer) return;
  change_->copied_bytes = 0;
  ++change_->copies;
}

void MemberChanges::checkpoint_moves(NodeKey key, uint64_t bytes, Nanos now) {
  if (!change_ || change_->member.key() != key || bytes <= change_->copied_bytes) return;
  // A copy that ends badly again and again takes its time from what is left.
  if (change_->copies > kMostCopies) return;
  change_->copied_bytes = bytes;
  change_->deadline = now + kJoinTimeouts * settings_.promotion_timeout;
}

}  // namespace kvhost::leader_follower
