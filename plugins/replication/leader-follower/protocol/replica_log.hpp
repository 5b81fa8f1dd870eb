// The replicated log of one node: its entries, its commit index and the memberships in it.
//
// Every change is made both to the LogTail in memory and, through Storage, to the journal.
//
// Threads:   one.
// Lifetime:  borrows the settings and the storage.
// Errors:    merge() returns CORRUPTION if another node's log contradicts a committed entry.
#pragma once

#include <algorithm>
#include <span>
#include <string>
#include <vector>

#include "protocol/log_tail.hpp"
#include "protocol/replica_settings.hpp"
#include "protocol/storage.hpp"

namespace kvhost::leader_follower {

class ReplicaLog : private LogTail {
 public:
  // Starts empty at the stored base. The state machine has applied the entries up to `applied`.
  ReplicaLog(const ReplicaSettings& settings, Storage& storage, uint64_t applied);
  // Adds the next entry that the journal already holds.
  void restore(Entry entry);

  // ---- entries
  using LogTail::at;
  using LogTail::base;
  using LogTail::covers;
  using LogTail::epoch_at;
  using LogTail::first_of_epoch_at;
  using LogTail::index_with_bytes_above;
  using LogTail::last;
  using LogTail::last_index;
  using LogTail::memory_bytes;
  using LogTail::memory_first;
  const LogTail& tail() const { return *this; }
  // Returns as many entries from `first` on as fit into one message. They must be in memory.
  std::vector<Entry> slice(uint64_t first) const;
  LogPosition durable_position() const;
  uint64_t commit_index() const { return commit_; }
  uint64_t last_stamp_ms() const { return last_stamp_ms_; }
  uint64_t last_batch_index() const { return last_batch_; }
  // Peers cannot get the entries up to this index from this node.
  uint64_t readable_base() const { return std::max(base().index, unreadable_); }
  uint64_t unreadable_index() const { return unreadable_; }
  bool is_backlog_full() const { return exceeds(budget_bytes()); }
  // The bytes in memory beyond those that are kept as a cache for followers.
  uint64_t backlog_bytes() const {
    return memory_bytes() - std::min(memory_bytes(), settings_.memory_bytes);
  }
  // Unlike is_backlog_full(), this counts the oldest entry too.
  bool is_over_budget() const { return memory_bytes() > budget_bytes(); }

  // Appends a new entry of the leader's epoch.
  void order(Epoch epoch, EntryKind kind, DraftPayload payload);
  // Takes entries from the node named `source`. Returns the index up to which the logs then match.
  Result<uint64_t> merge(const std::string& source, uint64_t matched, std::span<Entry> entries,
                         Actions& out);
  // Never lowers the commit index.
  void commit(uint64_t index) { commit_ = std::max(commit_, index); }
  void set_unreadable(uint64_t index) { unreadable_ = index; }
  // Drops entries up to `index` from memory, if they exceed the budget.
  void forget(uint64_t index) { forget_below(index, settings_.memory_bytes); }
  // Discards old entries, but none above `limit`. Followers still need those above `needed`.
  void cut_log(uint64_t limit, uint64_t needed, Actions& out);
  // Discards the entries up to `index`, regardless of the retention.
  void cut_for_erasure(uint64_t index, Actions& out);
  // Starts the log of a new cluster, and this node's first epoch in it.
  void begin_cluster(Actions& out);
  // Continues the log after the checkpoint in HardState::installing, and returns its position.
  LogPosition finish_install(Actions& out);

  // ---- memberships
  const Members& members() const { return configs_.back().members; }
  const Members& members_at(uint64_t index) const;
  // False for a node that was removed, or that has not finished joining.
  bool is_member() const { return members().contains(self_) && covers(state_.removed_at); }
  // Whether the newest membership is not committed yet.
  bool is_changing() const { return configs_.back().index > commit_; }
  // Whether the newest membership is an entry that differs from the membership before it.
  bool has_new_members() const {
    return configs_.size() > 1 && configs_[configs_.size() - 2].members != members();
  }
  // Whose quorums decide: the members', and while a change of them is not committed the old ones'
  // too.
  std::vector<const Members*> deciding() const;
  bool decides(NodeKey key) const;
  // Until the last change, as far as the log tells: it is to hear of that.
  bool was_member(NodeKey key) const;
  // By everybody who decides now.
  bool reads_are_linearizable() const;

 private:
  uint64_t budget_bytes() const { return settings_.memory_bytes + settings_.max_waiting_bytes; }

  struct Config {
    uint64_t index = 0;
    Members members;
  };

  void add(Entry entry);
  void append_entry(Entry entry);
  void discard_after(uint64_t index, Actions& out);
  // Stores the state with `base`, which the log contains, and discards the entries up to it.
  void move_base(LogBase base, Actions& out);
  // Empties the log in memory, which then begins at the hard state's base.
  void restart();

  const ReplicaSettings& settings_;
  const NodeKey self_;
  Storage& storage_;
  HardState& state_;
  std::vector<Config> configs_;  // the base's first; the last one governs
  uint64_t commit_ = 0;
  uint64_t last_stamp_ms_ = 0;
  uint64_t last_batch_ = 0;
  uint64_t unreadable_ = 0;
};

}  // namespace kvhost::leader_follower
