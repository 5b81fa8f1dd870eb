#include "protocol/storage.hpp"

#include <algorithm>

#include "kvhost/assert.hpp"

namespace kvhost::leader_follower {
namespace {

// Entries go to the journal together while they have no more bytes than this.
constexpr uint64_t kAppendBytes = uint64_t{64} << 20;

}  // namespace

uint64_t Storage::push(JournalOp op, Actions& out) {
  flush_appends(out);
  op.sequence = next_sequence_++;
  out.journal.push_back(std::move(op));
  return last_sequence();
}

void Storage::push(JournalOp::Kind kind, uint64_t index, Actions& out) {
  JournalOp op;
  op.kind = kind;
  op.index = index;
  push(std::move(op), out);
}

void Storage::flush_appends(Actions& out) {
  for (auto next = unsent_appends_.begin(); next != unsent_appends_.end();) {
    JournalOp op;
    op.kind = JournalOp::Kind::kAppend;
    op.sequence = next_sequence_++;
    // A journal refuses what is very large.
    uint64_t bytes = 0;
    do {
      bytes += next->payload.bytes.size();
      op.entries.push_back(std::move(*next++));
    } while (next != unsent_appends_.end() && bytes + next->payload.bytes.size() <= kAppendBytes);
    KVHOST_INVARIANT(op.entries.front().index > durable_,
                     "an entry counts as durable before it is written");
    unsynced_.emplace_back(op.sequence, op.entries.back().index);
    out.journal.push_back(std::move(op));
  }
  unsent_appends_.clear();
}

uint64_t Storage::put_state(Actions& out) {
  JournalOp op;
  op.kind = JournalOp::Kind::kPutState;
  op.state = state_.encode();
  return push(std::move(op), out);
}

void Storage::truncate_after(uint64_t index, Actions& out) {
  push(JournalOp::Kind::kTruncateAfter, index, out);
  durable_ = std::min(durable_, index);
  for (auto& [sequence, last] : unsynced_) last = std::min(last, index);
}

void Storage::truncate_before(uint64_t index, Actions& out) {
  push(JournalOp::Kind::kTruncateBefore, index, out);
}

void Storage::reset(uint64_t index, Actions& out) {
  push(JournalOp::Kind::kReset, index, out);
  unsynced_.clear();
  durable_ = index;
}

uint64_t Storage::read(uint64_t from, uint64_t to, uint64_t max_bytes, Actions& out) {
  out.reads.push_back({next_ticket_, from, to, max_bytes});
  return next_ticket_++;
}

void Storage::when_promised(const Then& then, Nanos now, Actions& out) {
  if (is_promise_durable()) return then(now, out);
  after(promise_sequence_, then);
}

bool Storage::done(uint64_t sequence) {
  KVHOST_INVARIANT(sequence <= last_sequence(), "a write completes before it was queued");
  bool has_entries = false;
  while (!unsynced_.empty() && unsynced_.front().first <= sequence) {
    durable_ = std::max(durable_, unsynced_.front().second);
    has_entries = true;
    unsynced_.pop_front();
  }
  done_sequence_ = std::max(done_sequence_, sequence);
  return has_entries;
}

void Storage::run_continuations(uint64_t sequence, Nanos now, Actions& out) {
  while (!continuations_.empty() && continuations_.begin()->first <= sequence) {
    KVHOST_INVARIANT(continuations_.begin()->first <= done_sequence_,
                     "a reply is released before the state that it depends on is durable");
    const Then then = std::move(continuations_.begin()->second);
    continuations_.erase(continuations_.begin());
    then(now, out);
  }
}

}  // namespace kvhost::leader_follower
