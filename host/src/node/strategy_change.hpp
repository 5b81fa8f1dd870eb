// A running member's part in `kvctl cluster change-strategy`, until it stops for the conversion.
//
// 1. A member confirms a seal only when the seal and DATA_DIR/CHANGE are durable.
// 2. kvctl orders the commit only when every member has confirmed.
// 3. A member leaves its strategy only after a commit. A sole node needs no seal, and commits when
//    it has closed its engine.
//
// Threads:   the control thread.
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

#include "adapters/replication_adapter.hpp"
#include "admin/command_arguments.hpp"
#include "config/node_settings.hpp"
#include "logging/log.hpp"
#include "node/change_record.hpp"
#include "node/next_section.hpp"

namespace kvhost::host {

class StrategyChange {
 public:
  struct Parts {
    const NodeSettings& settings;
    engine::Engine& engine;
    ReplicationAdapter* ordering;  // null without a strategy
    const Members& members;
    ComponentLog& log;
    // Reads the configuration again, and validates all of it.
    std::function<Result<NextSection>()> read_next;
    // Begins the node's shutdown. Returns false if the operator has already begun it.
    std::function<bool()> stop;
  };
  using Answer = Result<boost::json::object>;

  // Create it before the strategy is attached. `record` is what the start has left in CHANGE.
  StrategyChange(Parts parts, const std::optional<ChangeRecord>& record);

  // Executes one step of the command "change-strategy".
  Answer run(std::string_view text);
  // Call it several times a second. It does what kvctl has left undone.
  void look();
  // Call it after the last request, and stopped() after the engine has closed without an error.
  void stopping();
  Status stopped();

  // Any thread.
  SealState seal() const;

  bool restarts() const { return is_leaving_ && change_.includes(with_.settings.id); }
  bool restarts_unsealed() const { return restarts() && change_.seal_version == 0; }
  bool needs_log() const { return change_.phase != ChangePhase::kCommitted; }

 private:
  using Clock = std::chrono::steady_clock;

  std::string strategy() const;
  std::vector<std::string> member_ids() const;
  bool leads() const;
  bool is_forming() const;
  boost::json::object status() const;
  Status check_cluster(const NextSection& next, bool keeps_one) const;
  Answer prepare(uint64_t id, const CommandArguments& arguments);
  Answer order(SealStep step, uint64_t id, uint64_t version);
  Status confirm(uint64_t version);
  Status leave();
  void propose_unobserved(std::string_view batch);
  Status save_section(bool is_stopping);

  const Parts with_;
  SealState standalone_;  // without a strategy
  ChangeRecord change_;   // its id is 0 if none is prepared
  std::vector<std::string> prepared_members_;
  bool owes_begin_ = false;  // several members have a common base
  bool is_leaving_ = false;
  bool has_stopped_alone_ = false;
  uint64_t seen_version_ = 0;  // of the seal or the commit
  Clock::time_point next_action_;
  std::optional<std::string> saved_section_;
};

}  // namespace kvhost::host
