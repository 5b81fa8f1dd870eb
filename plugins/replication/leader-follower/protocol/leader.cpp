#include "protocol/leader.hpp"

#include <algorithm>
#include <utility>

#include "kvhost/abi/replication.h"
#include "kvhost/assert.hpp"
#include "kvhost/size_text.hpp"

namespace kvhost::leader_follower {

Leader::Leader(const ReplicaSettings& settings, Storage& storage, ReplicaLog& log, Peers& peers,
               const Applier& applier, Retention& retention, Leadership& leadership, Nanos now,
               Actions& out)
    : settings_(settings),
      storage_(storage),
      log_(log),
      peers_(peers),
      applier_(applier),
      counters_(leadership.counters),
      epoch_(leadership.epoch),
      first_of_epoch_(log.last_index() + 1),
      last_ordered_(now),
      replicator_(settings, storage, log, peers, applier, retention, epoch_),
      reads_(settings, log, peers, applier, leadership, first_of_epoch_),
      changes_(settings, storage, log, peers, applier, replicator_, epoch_) {
  leadership.accepted = storage_.state().reign = epoch_;
  ++counters_.leader_changes;
  storage_.put_state(out);
  log_.order(epoch_, EntryKind::kNothing, draft_payload({}));
  out.role_changed = true;
  out.log.push_back("became the leader in epoch " + std::to_string(epoch_.counter) + ", index " +
                    std::to_string(first_of_epoch_));
}

std::string Leader::obstacle(Nanos now) const {
  if (applier_.is_stalled()) return applier_.stall_message();
  if (!peers_.has_write_quorum(now)) {
    return "too few nodes can be reached: write_quorum is " +
           std::to_string(log_.members().write_quorum());
  }
  if (!is_serving()) return "the new leader has not committed its first entry yet";
  return {};
}

std::optional<CheckpointOffer> Leader::offer_at(uint64_t index) const {
  const auto epoch = log_.epoch_at(index);
  if (!epoch) return std::nullopt;
  CheckpointOffer offer;
  offer.epoch = epoch_;
  offer.incarnation = storage_.state().incarnation;
  offer.position = {*epoch, index};
  offer.now_ms = log_.last_stamp_ms();
  offer.members = log_.members_at(index);
  return offer;
}

bool Leader::begin(Held& held, Nanos now, Actions& out) {
  if (!is_serving()) return false;
  if (held.origin.peer != 0 && !log_.members().contains(held.origin.peer)) {
    held.refuse(Status(StatusCode::NO_QUORUM,
                       peers_.name_of(held.origin.peer) + " is not a member of the cluster"),
                out);
    return true;
  }
  if (applier_.is_stalled() && !storage_.is_promise_durable()) return false;
  if (applier_.is_stalled() && (held.kind == ForwardKind::kPropose || !has_acknowledged_writes())) {
    // Another member may be about to take over.
    if (log_.members().count() > 1) return false;
    held.refuse(Status(StatusCode::CORRUPTION, applier_.stall_message()), out);
    return true;
  }
  if (held.kind == ForwardKind::kBarrier) {
    if (held.level != KVH_READ_LINEARIZABLE) {
      out.answers.push_back({held.origin, held.kind, {}, reads_.acknowledged_index(), 0, {}});
    } else if (!log_.reads_are_linearizable()) {
      held.refuse(
          Status(StatusCode::NOT_SUPPORTED,
                 "write_quorum " + std::to_string(log_.members().write_quorum()) +
                     " plus read_quorum " + std::to_string(log_.members().read_quorum()) +
                     " does not exceed the cluster size of " +
                     std::to_string(log_.members().count()) +
                     ", so a read could miss the latest writes; use read level leader or local"),
          out);
    } else {
      reads_.add(held.origin, held.deadline);
    }
    return true;
  }
  order_batches(held, now, out);
  return true;
}

void Leader::order_batches(Held& held, Nanos now, Actions& out) {
  if (now >= held.deadline) {
    return held.refuse(Status(StatusCode::DEADLINE_EXCEEDED,
                              "the deadline passed before the batch was added to the log"),
                       out);
  }
  if (!peers_.has_write_quorum(now)) {
    ++counters_.quorum_failures;
    return held.refuse(Status(StatusCode::NO_QUORUM, obstacle(now)), out);
  }
  if (log_.is_backlog_full()) {
    return held.refuse(
        Status(StatusCode::OVERLOADED, rounded_size_text(log_.memory_bytes()) +
                                           " of writes are waiting to be replicated or applied"),
        out);
  }
  KVHOST_INVARIANT(is_serving() && !applier_.is_stalled(),
                   "a leader accepts a batch while it cannot serve");
  out.accepted.push_back({held.origin, log_.last_index() + 1, held.batches.size()});
  for (auto& batch : held.batches) log_.order(epoch_, EntryKind::kBatch, std::move(batch));
  last_ordered_ = now;
}

// Whether a stalled leader's state contains every acknowledged write. If it stalled while replaying
// earlier epochs, only the record of an earlier stall at the same entry can show that.
bool Leader::has_acknowledged_writes() const {
  return applier_.applied_index() + 1 >= first_of_epoch_ ||
         (log_.members().count() == 1 &&
          storage_.state().stalled_at == applier_.applied_index() + 1);
}

bool Leader::advance_commit(Actions& out) {
  if (applier_.is_advancing()) return false;
  uint64_t index = log_.last_index();
  for (const Members* members : log_.deciding()) {
    index = std::min(index, replicator_.quorum_index(*members));
  }
  if (index <= log_.commit_index() || log_.epoch_at(index) != epoch_) return false;
  const bool was_serving = is_serving();
  const bool was_changing = log_.is_changing();
  KVHOST_INVARIANT(epoch_ == storage_.state().promised && log_.epoch_at(index) == epoch_,
                   "a leader counts acknowledgements outside its own epoch");
  log_.commit(index);
  if ((was_changing || !was_serving) && !log_.is_changing()) changes_.on_members_committed(out);
  if (was_serving || !is_serving()) return false;
  out.role_changed = true;
  return true;
}

void Leader::tick(Nanos now, Actions& out) {
  replicator_.tick(now);
  // Time goes on in the log of an idle cluster: what has expired can be dropped.
  if (is_serving() && !applier_.is_stalled() && now - last_ordered_ >= settings_.tick_interval) {
    last_ordered_ = now;
    log_.order(epoch_, EntryKind::kNothing, draft_payload({}));
  }
  changes_.tick(is_serving(), now, out);
}

void Leader::on_stall(Actions& out) {
  reads_.refuse_reads(Status(StatusCode::NO_QUORUM, applier_.stall_message()), out);
  const uint64_t index = applier_.handed_out_index() + 1;
  if (log_.members().count() == 1 && index >= first_of_epoch_) {
    storage_.state().stalled_at = index;
    storage_.put_promise(out);
  }
}

void Leader::step_down(Actions& out) {
  const Status deposed(StatusCode::OUTCOME_UNKNOWN,
                       "leadership changed while the batch was being replicated");
  // What was accepted since the last settle() has no owner yet that could be disowned, and its
  // place in the log may become another leader's.
  for (const auto& accepted : std::exchange(out.accepted, {})) {
    out.answer(accepted.origin, ForwardKind::kPropose, deposed);
  }
  out.disown(log_.commit_index() + 1);
  reads_.refuse_reads(Status(StatusCode::NO_QUORUM, "this node is no longer the leader"), out);
  changes_.end_change(Status(StatusCode::OUTCOME_UNKNOWN, "this node is no longer the leader"),
                      out);
}

}  // namespace kvhost::leader_follower
