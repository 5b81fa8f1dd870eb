// A member's part in `kvctl cluster change-strategy`.
//
// Threads:   the control thread, unless a function says otherwise.
// Lifetime:  borrows its parts. Only stopped() may be called after the strategy has stopped.
// Errors:    CONFLICT for a step out of order; CONFIG_ERROR and NOT_SUPPORTED from "prepare".
// Format:    docs/formats/strategy-change.md
#pragma once

#include <boost/json.hpp>
#include <chrono>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "diagnosis/change_steps.hpp"
#include "kvhost/datadir/change_record.hpp"
#include "kvhost/datadir/saved_section.hpp"
#include "kvhost/engine/logger.hpp"

namespace kvhost::host {

// The strategy that the member's configuration file names now.
struct NextStrategy {
  uint64_t traits = 0;
  support::PreparedSection section;
  std::string listen;
  // Requires that the options suit a cluster of these members.
  std::function<Status(const std::vector<std::string>& members)> check_members;
};

enum class ChangeState : uint8_t {
  kIdle,
  kPrepared,      // the new configuration has passed its checks, and nothing is stored
  kConfirmed,     // the seal and CHANGE are durable, and the decision is not known
  kCommitted,     // CHANGE records the commit, and the process has not begun to leave
  kLeaving,       // the same, and the process is stopping in order to restart or retire
  kLeavingAlone,  // a sole node is stopping, and has not committed
  kClosingAlone,  // it has served its last request, and is still alone
  kForming,       // the data is converted, and the new strategy has not applied a write
};

// The protocol
//
// Two strategies cannot talk to each other, so the members end the old log at one index, restart,
// and give their identical states to the new strategy. kvctl leads them through a two-phase commit
// whose decision is an entry of the old log. It keeps no state, so it may die at any step.
//
//   step      sent to  effect                                          state afterwards
//   prepare   all      checks the new configuration                    kPrepared
//   seal      leader   orders the seal, after which no write executes
//   confirm   all      flushes the seal, and writes CHANGE             kConfirmed
//   commit    leader   orders the decision, as does "abort"
//   leave     all      marks CHANGE as committed, and stops            kCommitted, kLeaving
//   (restart)          DataDirectory converts the data                 kForming
//   (first write)      deletes CHANGE                                  kIdle
//
// A sole node needs no seal, because closing its engine ends its writes. "leave" takes it from
// kPrepared to kLeavingAlone, and it commits in stopped() unless a member has joined meanwhile.
//
// Invariants:
//
// 1. A member confirms only when the seal and CHANGE are durable. After a crash it therefore runs
//    the old strategy, whatever its file names, and learns the decision from the log.
// 2. kvctl orders the commit only when every member has confirmed, so every member can convert.
// 3. The first commit or abort in the log wins (Seal). A member leaves only after a commit.
// 4. The converted state is offered as the common base only until it first changes (BaseOffer).
//
// look() stands in for a kvctl that has died. The leader aborts a seal that stays undecided, every
// member follows a commit, and the new leader orders the first write.
class StrategyChange {
 public:
  struct Parts {
    engine::FileSystem& files;
    std::string data_dir;
    std::string node_id;
    engine::Engine& engine;
    std::optional<RunningStrategy> running;
    const Members& members;
    engine::Logger& log;
    // Returns the [replication] section that is in force.
    std::function<SectionText()> running_section;
    // Reads the configuration again, and validates all of it.
    std::function<Result<NextStrategy>()> read_next;
    // Begins the node's shutdown. Returns false if the operator has already begun it.
    std::function<bool()> stop;
  };
  using Answer = Result<boost::json::value>;
  using Clock = std::chrono::steady_clock;

  // Create it before the strategy is attached. `record` is what the start has left in CHANGE.
  StrategyChange(Parts parts, const std::optional<ChangeRecord>& record);

  // Executes one step. The text is a support::ChangeRequest.
  Answer run(std::string_view text);
  // Call it several times a second.
  void look(Clock::time_point now);
  // Call it after the last request, and stopped() after the engine has closed without an error.
  void stopping();
  Status stopped();

  // Any thread.
  SealState seal() const;

  ChangeState state() const { return state_; }
  bool restarts() const { return is_leaving() && change_.includes(with_.node_id); }
  bool restarts_unsealed() const { return state_ == ChangeState::kLeavingAlone; }
  // False once the tables are known to hold every acknowledged write.
  bool needs_log() const;

 private:
  // Asserts that the protocol has this transition.
  void move_to(ChangeState next);
  void notice_first_write();
  bool is_leaving() const;
  bool has_confirmed() const { return change_.seal_version != 0; }
  std::string strategy() const;
  std::vector<std::string> member_ids() const;
  bool leads() const { return !with_.running || with_.running->leads(); }
  Answer status() const;
  Status check_cluster(const NextStrategy& next, bool keeps_one) const;
  Answer prepare(const support::ChangeRequest& request);
  Answer order(SealStep step, uint64_t id, uint64_t version);
  Status confirm(uint64_t version);
  Status leave();
  Status write_record(ChangePhase phase, uint64_t seal_version);
  void propose_unobserved(std::string_view batch);

  const Parts with_;
  std::optional<SavedSection> section_;  // with a strategy
  SealState standalone_;                 // without one
  ChangeState state_ = ChangeState::kIdle;
  ChangeRecord change_;  // its id is 0 in kIdle and kForming
  std::vector<std::string> prepared_members_;
  bool owes_begin_ = false;    // several members have a common base
  uint64_t seen_version_ = 0;  // of the seal or the commit
  Clock::time_point next_action_;
};

}  // namespace kvhost::host
