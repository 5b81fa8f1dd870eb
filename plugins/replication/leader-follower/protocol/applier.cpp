#include "protocol/applier.hpp"

#include <utility>

#include "kvhost/assert.hpp"

namespace kvhost::leader_follower {

void Applier::emit_applies(Actions& out) {
  if (is_stalled_ || is_rebuilding_ || state_.installing || apply_ticket_ != 0) return;
  if (handed_out_ == 0) {
    // A state must never have a position in a cluster that the journal does not know.
    if (storage_.is_fresh() || !storage_.is_promise_durable()) return;
    apply_beginning(out);
  }
  const uint64_t until = std::min(log_.commit_index(), storage_.durable_index());
  if (handed_out_ < until && handed_out_ + 1 < log_.memory_first()) {
    // Reads one slice at a time, so that a long backlog never has to fit into memory.
    if (handed_out_ > applied_) return;
    apply_ticket_ = storage_.read(handed_out_ + 1, std::min(until, log_.memory_first() - 1),
                                  settings_.max_append_bytes, out);
    return;
  }
  while (handed_out_ < until) hand_out(log_.at(handed_out_ + 1), out);
}

void Applier::log_read(uint64_t ticket, std::vector<Entry>& entries, Actions& out) {
  if (apply_ticket_ != ticket) return;
  apply_ticket_ = 0;
  if (is_stalled_ || is_rebuilding_ || state_.installing) return;
  for (Entry& entry : entries) {
    if (entry.index == handed_out_ + 1) hand_out(std::move(entry), out);
  }
}

void Applier::apply_beginning(Actions& out) {
  handed_out_ = 1;
  out.applies.push_back(Entry::order(1, log_.base().epoch, EntryKind::kNothing, state_.base.now_ms,
                                     draft_payload({})));
}

void Applier::hand_out(Entry entry, Actions& out) {
  KVHOST_ASSERT(entry.index == handed_out_ + 1, "entries are applied out of order");
  KVHOST_INVARIANT(entry.index <= log_.commit_index() && entry.index <= storage_.durable_index(),
                   "an entry is applied before it is committed and durable");
  handed_out_ = entry.index;
  if (entry.kind() == EntryKind::kMembers) peers_.settle_known(entry, out);
  out.applies.push_back(std::move(entry));
}

void Applier::applied(uint64_t index, Actions& out) {
  applied_ = std::max(applied_, index);
  if (state_.stalled_at == 0 || applied_ < state_.stalled_at) return;
  state_.stalled_at = 0;
  storage_.put_state(out);
}

// ---- checkpoints

bool Applier::accepts_checkpoint(const CheckpointOffer& offer, bool is_follower) const {
  if (offer.incarnation == 0 || state_.installing) return false;
  if (offer.epoch < state_.promised) return false;
  if (storage_.is_fresh()) return !settings_.is_seed;
  const uint64_t lowest = is_rebuilding_ ? handed_out_ : log_.commit_index() + 1;
  return offer.incarnation == state_.incarnation && is_follower && offer.position.index >= lowest;
}

uint64_t Applier::begin_install(const CheckpointOffer& offer, Actions& out) {
  HardState::Install install;
  install.incarnation = offer.incarnation;
  install.promised = std::max(offer.epoch, state_.promised);
  install.base = {offer.position, offer.members, offer.now_ms};
  state_.installing = std::move(install);
  return storage_.put_state(out);
}

LogPosition Applier::finish_install(Actions& out) {
  const bool has_joined = storage_.is_fresh();
  const LogPosition position = log_.finish_install(out);
  applied_ = handed_out_ = position.index;
  corruption_ = {};
  is_stalled_ = is_rebuilding_ = false;
  apply_ticket_ = state_durable_ = 0;
  out.greet_anew = true;
  out.role_changed = out.members_changed = true;
  out.log.push_back(std::string(has_joined ? "joined the cluster" : "caught up") +
                    " by installing a checkpoint at " + to_string(position));
  return position;
}

void Applier::abandon_install(Actions& out) {
  if (!state_.installing) return;
  state_.installing.reset();
  storage_.put_state(out);
}

// ---- corruption

std::string Applier::stall_message() const {
  return settings_.node_id +
         " cannot apply writes, because its data is corrupt: " + corruption_.message() +
         (log_.members().count() > 1
              ? "; it is waiting for a checkpoint from a healthy member. If "
                "there is none, stop the node and run `kvctl repair DATA_DIR`"
              : "; stop the node and run `kvctl repair DATA_DIR`");
}

void Applier::set_corrupt(const Status& why, Actions& out) {
  corruption_ = why;
  out.warnings.push_back("this node's data is corrupt: " + why.message() +
                         (log_.members().count() > 1
                              ? "; it will be replaced by a checkpoint from another member"
                              : "; stop the node and run `kvctl repair DATA_DIR`"));
  // The peers learn of the corruption from the next greeting.
  peers_.reconnect(out);
}

void Applier::clear_corrupt(Actions& out) {
  if (is_stalled_) return;
  corruption_ = {};
  is_rebuilding_ = false;
  peers_.reconnect(out);
}

void Applier::stall(Actions& out) {
  is_stalled_ = true;
  out.disown(handed_out_ + 1);
  out.role_changed = true;
}

void Applier::take_back(Actions& out) {
  handed_out_ = applied_;
  out.applies.clear();
}

bool Applier::log_unreadable(const LogRead& read, const Status& why, Actions& out) {
  if (read.from <= log_.readable_base() && read.from <= handed_out_) return false;
  if (read.from > handed_out_) {
    // No checkpoint of this node contains the entry, so the node itself needs one.
    log_.set_unreadable(std::max(log_.unreadable_index(), read.from));
    return !is_stalled_;
  }
  log_.set_unreadable(std::min(read.to, handed_out_));
  out.warnings.push_back("cannot read the replication log: " + why.message() +
                         "; followers that need entries up to index " +
                         std::to_string(log_.unreadable_index()) + " receive a checkpoint instead");
  return false;
}

// ---- forced promotions

void Applier::begin_force() {
  state_.forced_at = log_.last_index();
  is_advancing_ = true;
}

// The lost nodes may have handed out versions that this node has never seen, so its versions jump
// ahead. The adopted log is applied first, because its conditions refer to the old versions. Until
// the jump is recorded, nothing else is committed and no checkpoint is sent.
void Applier::finish_force(Actions& out) {
  if (state_.forced_at == 0 || !storage_.is_promise_durable()) return;
  log_.commit(state_.forced_at);
  if (applied_ < state_.forced_at || advance_asked_ == state_.forced_at) return;
  out.advance_versions_at = advance_asked_ = state_.forced_at;
}

void Applier::versions_advanced(uint64_t index, Actions& out) {
  if (state_.forced_at != index) return;
  state_.forced_at = 0;
  storage_.after(storage_.put_state(out),
                 [this](Nanos, Actions&) { is_advancing_ = state_.forced_at != 0; });
}

}  // namespace kvhost::leader_follower
