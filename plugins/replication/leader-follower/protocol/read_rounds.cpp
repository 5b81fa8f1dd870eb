#include "protocol/read_rounds.hpp"

#include <algorithm>
#include <string>

#include "kvhost/assert.hpp"

namespace kvhost::leader_follower {

// A write is acknowledged, and shown by other nodes, once it is applied here; those of earlier
// leaders lie below the first entry of this one. What is ordered beyond that may wait for a quorum,
// or for room on a disk, and reads do not.
uint64_t ReadRounds::acknowledged_index() const {
  // Whoever wrote may have heard of it before this thread has.
  const uint64_t applied = settings_.applied ? settings_.applied() : 0;
  return std::max(
      {applied, applier_.applied_index(), applier_.is_stalled() ? 0 : first_of_epoch_ - 1});
}

void ReadRounds::ask_positions(Nanos now, Actions& out) {
  if (readings_.empty()) return;
  if (!round_) {
    const bool any = std::any_of(readings_.begin(), readings_.end(),
                                 [](const Reading& reading) { return !reading.awaited; });
    if (!any) return;
    round_ = Round{leadership_.next_round++, 0, acknowledged_index(), {peers_.self()}};
    KVHOST_INVARIANT(round_->index <= log_.commit_index(), "a read waits for an uncommitted entry");
  }
  if (round_->asked == 0 || now - round_->asked >= settings_.heartbeat) {
    round_->asked = now;
    for (const auto& [key, peer] : peers_.all()) {
      if (!peer.is_usable || round_->answers.contains(key)) continue;
      out.send(key, PositionAsk{leadership_.epoch, round_->number});
    }
  }
  if (!has_read_quorum()) return;
  for (auto& reading : readings_) {
    if (!reading.awaited && reading.round <= round_->number) reading.awaited = round_->index;
  }
  round_.reset();
  ask_positions(now, out);
}

bool ReadRounds::has_read_quorum() const {
  const auto all = log_.deciding();
  return std::all_of(all.begin(), all.end(), [&](const Members* members) {
    const auto count = std::count_if(round_->answers.begin(), round_->answers.end(),
                                     [&](NodeKey key) { return members->contains(key); });
    return static_cast<uint32_t>(count) >= members->read_quorum();
  });
}

void ReadRounds::on_position_reply(NodeKey from, const PositionReply& message) {
  if (!round_ || message.round != round_->number) return;
  if (message.promised != leadership_.epoch) return;
  round_->answers.insert(from);
}

void ReadRounds::serve_reads(Actions& out) {
  while (!readings_.empty() && readings_.front().awaited &&
         applier_.applied_index() >= *readings_.front().awaited) {
    const Reading& reading = readings_.front();
    out.answers.push_back({reading.origin, ForwardKind::kBarrier, {}, *reading.awaited, 0, {}});
    readings_.pop_front();
  }
}

void ReadRounds::refuse_reads(const Status& status, Actions& out) {
  for (const auto& reading : readings_) out.answer(reading.origin, ForwardKind::kBarrier, status);
  readings_.clear();
  round_.reset();
}

void ReadRounds::tick(Nanos now, Actions& out) {
  std::erase_if(readings_, [&](const Reading& reading) {
    if (now < reading.deadline) return false;
    ++leadership_.counters.quorum_failures;
    out.answer(
        reading.origin, ForwardKind::kBarrier,
        Status(
            StatusCode::NO_QUORUM,
            "the read did not reach read_quorum (" + std::to_string(log_.members().read_quorum()) +
                "): too few nodes responded, or their latest entries were not committed in time"));
    return true;
  });
  if (readings_.empty()) round_.reset();
}

}  // namespace kvhost::leader_follower
