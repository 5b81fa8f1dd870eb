// Hands committed entries to the state machine, and tracks the state machine's condition: how far
// it has applied the log, whether it is corrupt, and whether its versions have yet to jump.
//
// Threads:   one.
// Lifetime:  borrows the settings, the storage, the log and the peers.
// Errors:    corruption is recorded here until a checkpoint replaces the state machine.
#pragma once

#include <algorithm>
#include <string>
#include <vector>

#include "protocol/peers.hpp"

namespace kvhost::leader_follower {

class Applier {
 public:
  Applier(const ReplicaSettings& settings, Storage& storage, ReplicaLog& log, Peers& peers,
          uint64_t applied)
      : settings_(settings),
        storage_(storage),
        state_(storage.state()),
        log_(log),
        peers_(peers),
        handed_out_(applied),
        applied_(applied),
        is_advancing_(state_.forced_at != 0) {}

  uint64_t handed_out_index() const { return handed_out_; }
  uint64_t applied_index() const { return applied_; }
  // The state machine would not need the entries up to this index after a crash.
  uint64_t discardable_index() const { return std::min(state_durable_, applied_); }

  // Hands out the entries that are committed and durable.
  void emit_applies(Actions& out);
  // Takes the entries if `ticket` belongs to a read that emit_applies() has started.
  void log_read(uint64_t ticket, std::vector<Entry>& entries, Actions& out);
  void applied(uint64_t index, Actions& out);
  void state_durable(uint64_t index) { state_durable_ = std::max(state_durable_, index); }
  // The log of a new cluster begins, and none of it is applied.
  void begin_cluster() { applied_ = handed_out_ = 0; }

  // ---- checkpoints from another node, which replace the state machine
  bool accepts_checkpoint(const CheckpointOffer& offer, bool is_follower) const;
  // Returns the journal write that must be durable before the state machine is replaced.
  uint64_t begin_install(const CheckpointOffer& offer, Actions& out);
  // Requires an install in progress. Returns the position of its checkpoint.
  LogPosition finish_install(Actions& out);
  void abandon_install(Actions& out);

  // ---- corruption
  const Status& corruption() const { return corruption_; }
  bool is_corrupt() const { return !corruption_.is_ok(); }
  bool is_stalled() const { return is_stalled_; }
  std::string stall_message() const;
  void set_corrupt(const Status& why, Actions& out);
  // The tables have turned out to be intact.
  void clear_corrupt(Actions& out);
  // While a checkpoint is to replace the corrupt tables, the state must not move past it.
  bool is_rebuilding() const { return is_rebuilding_; }
  void set_rebuilding(bool is_rebuilding) { is_rebuilding_ = is_rebuilding; }
  // Stops handing out entries.
  void stall(Actions& out);
  // Takes back the entries that were handed out but not applied.
  void take_back(Actions& out);
  // Records that the journal cannot return entries. Returns whether this node must stall.
  bool log_unreadable(const LogRead& read, const Status& why, Actions& out);

  // ---- forced promotions
  // True from a forced promotion until the advanced versions are durably recorded.
  bool is_advancing() const { return is_advancing_; }
  // Adopts the whole log. The caller must store the hard state.
  void begin_force();
  void finish_force(Actions& out);
  void versions_advanced(uint64_t index, Actions& out);

 private:
  // The first entry of a cluster stands in no log: it says that the state is of this life.
  void apply_beginning(Actions& out);
  void hand_out(Entry entry, Actions& out);

  const ReplicaSettings& settings_;
  Storage& storage_;
  HardState& state_;
  ReplicaLog& log_;
  Peers& peers_;
  uint64_t handed_out_;  // to be applied
  uint64_t applied_;
  uint64_t state_durable_ = 0;
  uint64_t apply_ticket_ = 0;  // entries are being read in order to be applied
  Status corruption_;          // not OK: a checkpoint has to replace the state
  bool is_stalled_ = false;    // nothing can be applied until then
  bool is_rebuilding_ = false;
  bool is_advancing_;
  uint64_t advance_asked_ = 0;
};

}  // namespace kvhost::leader_follower
