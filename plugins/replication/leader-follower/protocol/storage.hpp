// Holds the hard state, queues writes to the journal, and tracks which of them are durable.
//
// Every write gets a sequence number, and the journal completes the writes in that order. A reply
// that depends on a write waits for it with after() or when_promised().
//
// Threads:   one.
// Lifetime:  that of the Replica. Waiting callbacks are never cancelled, so they must not refer to
//            a role object.
// Errors:    none. The node handles a failing journal itself.
#pragma once

#include <deque>
#include <functional>
#include <map>
#include <utility>
#include <vector>

#include "protocol/actions.hpp"
#include "protocol/hard_state.hpp"

namespace kvhost::leader_follower {

class Storage {
 public:
  using Then = std::function<void(Nanos, Actions&)>;

  explicit Storage(HardState state) : state_(std::move(state)) {}

  // Changes are stored by the next put_state() or put_promise().
  HardState& state() { return state_; }
  const HardState& state() const { return state_; }
  // Whether the node belongs to no cluster yet.
  bool is_fresh() const { return state_.incarnation == 0; }
  // Stores the hard state, and returns the sequence number of that write.
  uint64_t put_state(Actions& out);
  // Like put_state(), but is_promise_durable() is false until the write has completed.
  uint64_t put_promise(Actions& out) { return promise_sequence_ = put_state(out); }
  // Makes is_promise_durable() wait for all writes so far.
  void extend_promise() { promise_sequence_ = last_sequence(); }
  bool is_promise_durable() const { return done_sequence_ >= promise_sequence_; }

  // Entries are collected until flush_appends() or the next write of another kind.
  void append(Entry entry) { unsent_appends_.push_back(std::move(entry)); }
  void flush_appends(Actions& out);
  void truncate_after(uint64_t index, Actions& out);
  void truncate_before(uint64_t index, Actions& out);
  // Discards all entries. The next one is `index` + 1.
  void reset(uint64_t index, Actions& out);
  // At startup: the journal holds the entries up to `index`.
  void restored(uint64_t index) { durable_ = index; }
  uint64_t durable_index() const { return durable_; }
  // Asks the node to read entries, and returns the ticket that Replica::log_read() will get.
  uint64_t read(uint64_t from, uint64_t to, uint64_t max_bytes, Actions& out);

  uint64_t last_sequence() const { return next_sequence_ - 1; }
  void after(uint64_t sequence, Then then) { continuations_.emplace(sequence, std::move(then)); }
  // Runs `then` when the newest promise is durable: at once, or later.
  void when_promised(const Then& then, Nanos now, Actions& out);
  // Records that the writes up to `sequence` are durable. Returns whether they included entries.
  bool done(uint64_t sequence);
  // Runs the callbacks that waited for the writes up to `sequence`.
  void run_continuations(uint64_t sequence, Nanos now, Actions& out);

 private:
  uint64_t push(JournalOp op, Actions& out);
  void push(JournalOp::Kind kind, uint64_t index, Actions& out);

  HardState state_;
  uint64_t durable_ = 0;
  uint64_t next_sequence_ = 1;
  std::vector<Entry> unsent_appends_;
  std::deque<std::pair<uint64_t, uint64_t>> unsynced_;  // sequence, last index
  std::multimap<uint64_t, Then> continuations_;
  uint64_t done_sequence_ = 0;
  uint64_t promise_sequence_ = 0;
  uint64_t next_ticket_ = 1;
};

}  // namespace kvhost::leader_follower
