#include "protocol/handover.hpp"

#include <algorithm>
#include <string>
#include <utility>

namespace kvhost::leader_follower {
namespace {

// Whoever lacks fewer entries has them all in a moment.
constexpr uint64_t kNear = 1024;

}  // namespace

void Handover::start(const Leader& leader, Origin origin, NodeKey to, Nanos now, Actions& out) {
  if (to == peers_.self()) return out.end_command(origin, Status::ok());
  if (!log_.members().contains(to) || !peers_.is_usable(to)) {
    return out.end_command(
        origin, Status(StatusCode::INVALID_ARGUMENT,
                       peers_.name_of(to) + " is not a reachable member of the cluster"));
  }
  if (peers_.find(to)->hello.is_corrupt()) {
    return out.end_command(
        origin,
        Status(StatusCode::CONFLICT,
               peers_.name_of(to) +
                   " is rebuilding its corrupt data from a peer: try again when it has finished"));
  }
  if (transfer_) {
    return out.end_command(
        origin, Status(StatusCode::CONFLICT, "another leadership transfer is in progress"));
  }
  transfer_ = Transfer{origin, to, now + settings_.promotion_timeout, 0, 0, 0, false};
  hold_for_transfer(leader.replicator(), now);
}

void Handover::start_if_corrupt(const Leader& leader, Nanos now, Actions& out) {
  if (!applier_.is_corrupt() || !leader.is_serving() || transfer_ ||
      !peers_.has_write_quorum(now)) {
    return;
  }
  // Each attempt interrupts the clients of a leader that can still serve them.
  const bool can_promote =
      peers_.count_heard(log_.members(), now) >= log_.members().promotion_quorum();
  if (!applier_.is_stalled() && (now < next_handover_ || !can_promote)) return;
  const Replicator& replicator = leader.replicator();
  const Peer* best = nullptr;
  for (const auto& [key, peer] : peers_.all()) {
    const bool is_eligible = peers_.is_heard(key, now) && log_.members().contains(key) &&
                             !peer.hello.is_corrupt() && replicator.can_catch_up(key);
    if (is_eligible &&
        (best == nullptr || replicator.match(key) > replicator.match(best->hello.key()))) {
      best = &peer;
    }
  }
  if (best == nullptr) return;
  // An attempt that follows soon after the pause shows that the last one has failed.
  const Nanos first = 2 * settings_.promotion_timeout;
  pause_ = now < next_handover_ + first ? std::clamp(2 * pause_, first, 8 * first) : first;
  next_handover_ = now + pause_;
  out.log.push_back("transferring leadership to " + best->hello.id +
                    ", because this node's data is corrupt");
  start(leader, Origin{}, best->hello.key(), now, out);
}

// For a moment only, less than makes them fail: when the other does not take over meanwhile, this
// node leads on and tries again.
void Handover::hold_for_transfer(const Replicator& replicator, Nanos now) {
  if (transfer_->held_since != 0) {
    if (now - transfer_->held_since < settings_.hold_limit / 2) return;
    transfer_->held_since = 0;
    transfer_->not_before = now + settings_.hold_limit;
  }
  const uint64_t match = replicator.match(transfer_->to);
  const bool is_near = replicator.is_streaming(transfer_->to) &&
                       log_.last_index() - std::min(log_.last_index(), match) < kNear;
  if (is_near && now >= transfer_->not_before) transfer_->held_since = now;
}

void Handover::end(const Status& status, Actions& out) {
  out.end_command(transfer_->origin, status);
  transfer_.reset();
}

void Handover::tick_as_leader(const Leader& leader, Nanos now, Actions& out) {
  if (!transfer_) return;
  const auto keep_leading = [&](const std::string& why) {
    // Whoever was asked may still come.
    const auto code =
        transfer_->asked == 0 ? StatusCode::DEADLINE_EXCEEDED : StatusCode::OUTCOME_UNKNOWN;
    end(Status(code, peers_.name_of(transfer_->to) + why + "; " + settings_.node_id +
                         " remains the leader"),
        out);
  };
  if (!peers_.is_heard(transfer_->to, now)) {
    return keep_leading(" is no longer reachable");
  }
  if (now >= transfer_->deadline) return keep_leading(" did not take over as leader in time");
  hold_for_transfer(leader.replicator(), now);
  const uint64_t match = leader.replicator().match(transfer_->to);
  if (match != log_.last_index() || log_.commit_index() != log_.last_index()) return;
  if (transfer_->asked != 0 && now - transfer_->asked < settings_.heartbeat) return;
  transfer_->asked = now;
  out.send(transfer_->to, TakeOver{leader.epoch()});
}

void Handover::tick_deposed(NodeKey leader, Nanos now, Actions& out) {
  if (!transfer_) return;
  if (leader == transfer_->to) return end(Status::ok(), out);
  if (!std::exchange(transfer_->is_deposed, true)) {
    transfer_->deadline = std::min(transfer_->deadline, now + 2 * settings_.peer_timeout);
  }
  if (peers_.is_usable(transfer_->to) && now < transfer_->deadline) return;
  end(Status(StatusCode::OUTCOME_UNKNOWN,
             peers_.name_of(transfer_->to) + " did not take over as leader in time"),
      out);
}

}  // namespace kvhost::leader_follower
