// Opens a node's data for its replication strategy, and records at the end whether another strategy
// may take over. If the data was last written under another strategy, opening converts it.
//
// Threads:   the control thread.
// Lifetime:  borrows its parts, and must outlive the engine that it opens.
// Errors:    CONFIG_ERROR if opening would lose writes or leave a cluster; those of the engine.
// Format:    docs/formats/strategy-change.md
#pragma once

#include <chrono>
#include <memory>
#include <optional>
#include <string>

#include "kvhost/datadir/change_record.hpp"
#include "kvhost/datadir/old_strategy.hpp"
#include "kvhost/datadir/saved_section.hpp"
#include "kvhost/datadir/strategy_record.hpp"
#include "kvhost/engine/replaceable_engine.hpp"

namespace kvhost::host {

// What the configuration says about replication.
struct StrategyChoice {
  std::string name = kNoStrategy;
  uint64_t traits = 0;
  bool is_explicit = false;  // the operator has written a plugin's name, or "none"

  // One that leaves the log to the engine leaves nothing that another would have to know of.
  bool has_own_log() const { return (traits & KVH_TRAIT_OWN_LOG) != 0; }
  // The name in the file STRATEGY.
  std::string recorded() const { return has_own_log() ? name : kNoStrategy; }
};

class DataDirectory {
 public:
  struct Parts {
    engine::FileSystem& files;
    std::string path;
    std::string node_id;
    Members& members;
    engine::Logger& log;
  };
  using Opened = Result<std::unique_ptr<engine::Engine>>;

  explicit DataDirectory(Parts parts) : with_(std::move(parts)) {}

  // Whether open() would take the data from another strategy. It changes nothing.
  bool would_leave_strategy(const StrategyChoice& choice) const;
  // The data, as the strategy needs it: replaceable where there is one. Call it once.
  Opened open(StrategyChoice choice, engine::Options options, engine::Environment environment);
  // The same engine where a strategy may replace the state.
  engine::ReplaceableEngine* replaceable() const { return replaceable_; }
  // As open() found or left it.
  const std::optional<ChangeRecord>& unfinished_change() const { return unfinished_change_; }
  // Whether the strategy is to form a new cluster from this data.
  Result<bool> is_seed() const;

  // Call it regularly once every part of the node runs. It deletes what a conversion has set aside,
  // but not while the new strategy is still waiting for its cluster.
  void started(const std::optional<RunningStrategy>& running);

  // `running` is empty if the strategy was never attached.
  void judge_log(const std::optional<RunningStrategy>& running,
                 std::chrono::steady_clock::time_point deadline);
  // Call it after the engine has closed without an error.
  void end_replication();

 private:
  Opened open_fixed(const engine::Options& options, engine::Environment environment);
  Status adopt_level();
  // Reads DATA_DIR/CHANGE, and refuses a strategy that contradicts it.
  Result<bool> must_convert();
  Opened open_converted(const engine::Options& options, engine::Environment environment);
  Status convert(engine::Engine& engine, engine::ChangeHistory* history, ChangeRecord change);

  const Parts with_;
  OldStrategy old_{with_.files, with_.path};
  bool has_started_ = false;
  StrategyChoice choice_;
  // Of the data directory, where the engine's own is that of a state in it.
  std::unique_ptr<engine::FileLock> data_lock_;
  engine::ReplaceableEngine* replaceable_ = nullptr;
  // The strategy's log held more than the tables when the node was started, perhaps.
  bool has_to_replay_ = false;
  // It holds nothing now that the state lacks.
  bool is_log_done_ = false;
  std::optional<ChangeRecord> unfinished_change_;
};

}  // namespace kvhost::host
