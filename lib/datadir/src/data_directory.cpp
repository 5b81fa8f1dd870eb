#include "kvhost/datadir/data_directory.hpp"

#include <algorithm>
#include <chrono>
#include <future>
#include <memory>

#include "kvhost/assert.hpp"
#include "kvhost/datadir/checkpoint_start.hpp"
#include "kvhost/engine/state_directory.hpp"
#include "kvhost/shell_text.hpp"

namespace kvhost::host {
namespace {

// How long a node that stops waits for its own state to reach the end of its log.
constexpr std::chrono::seconds kLogPatience{2};

std::chrono::steady_clock::time_point later(std::chrono::nanoseconds by) {
  return std::chrono::steady_clock::now() + by;
}

// True when the state has applied `index` in time.
bool wait_for_log(Ordering& ordering, uint64_t index, std::chrono::steady_clock::time_point until) {
  const auto applied = std::make_shared<std::promise<void>>();
  const std::future<void> signal = applied->get_future();
  ordering.when_applied(index, [applied] { applied->set_value(); });
  return signal.wait_until(until) == std::future_status::ready;
}

// A replica that has lost one of the files that lead to its data must not pass for a new node.
Status check_replica_files(engine::FileSystem& files, const std::string& data_dir,
                           const std::optional<StrategyRecord>& record,
                           const std::string& strategy) {
  const auto missing = [&](const std::string& what) {
    return Status(StatusCode::CORRUPTION, what +
                                              " is missing. If the cluster still works, replace "
                                              "this node; otherwise run `kvctl repair " +
                                              shell_path(data_dir) + "`");
  };
  KVHOST_TRY_ASSIGN(const std::string active, engine::active_state_directory(files, data_dir));
  KVHOST_TRY_ASSIGN(const bool has_current, files.exists(active + "/CURRENT"));
  if (!has_current && (record || active != data_dir)) {
    return missing(active + (active == data_dir ? "/CURRENT or STATE" : "/CURRENT"));
  }
  const bool is_named = record && (record->strategy == strategy || record->strategy == kNoStrategy);
  if (is_named || !has_current || log_folders(files, data_dir, strategy).empty()) return {};
  // Otherwise this would count as a change of strategy, which deletes the log.
  KVHOST_TRY_ASSIGN(const auto position, engine::stored_position(files, active));
  const bool is_its_log = position.strategy == strategy || (!record && position.strategy.empty());
  return is_its_log ? missing("the entry for the replication strategy " + strategy + " in " +
                              data_dir + "/STRATEGY")
                    : Status();
}

// Converting a member to a standalone node deletes its log, so the operator has to ask for it.
Status check_conversion_is_wanted(engine::FileSystem& files, const std::string& data_dir,
                                  const StrategyChoice& choice,
                                  const std::optional<StrategyRecord>& record) {
  if (choice.name != kNoStrategy || choice.is_explicit) return {};
  std::string strategy = record ? record->strategy : kNoStrategy;
  // A node whose strategy never got as far as a first entry is not a member.
  if (!record || (record->is_clean && strategy != kNoStrategy)) {
    KVHOST_TRY_ASSIGN(const auto active, engine::active_state_directory(files, data_dir));
    KVHOST_TRY_ASSIGN(const auto position, engine::stored_position(files, active));
    const bool is_member = !position.strategy.empty() &&
                           (record || !log_folders(files, data_dir, position.strategy).empty());
    strategy = is_member ? position.strategy : kNoStrategy;
  }
  if (strategy == kNoStrategy) return {};
  return {StatusCode::CONFIG_ERROR,
          data_dir + " belongs to a " + strategy +
              " cluster, but the configuration names no [replication] plugin. To keep the node in "
              "its cluster, start it with its [replication] section. To make it a standalone node "
              "and delete its replication log, set [replication] plugin = \"none\"."};
}

}  // namespace

DataDirectory::Opened DataDirectory::open(StrategyChoice choice, engine::Options options,
                                          engine::Environment environment) {
  auto& files = with_.files;
  const std::string& data_dir = with_.path;
  choice_ = std::move(choice);
  const std::string& name = choice_.name;
  const bool has_own_log = choice_.has_own_log();
  const std::string strategy = choice_.recorded();
  KVHOST_ASSERT(!has_own_log || options.wal_sync == engine::WalSync::kOff, "the data has two logs");
  environment.file_system = &files;
  if (environment.logger == nullptr) environment.logger = &with_.log;
  KVHOST_TRY_ASSIGN(const bool has_returned, old_.restore(strategy, options, environment));
  if (has_returned) {
    with_.log.log(
        engine::LogLevel::kInfo,
        "the change of the strategy was reverted, because the new configuration never started");
  }
  KVHOST_TRY_ASSIGN(const auto record, read_strategy_record(files, data_dir));
  KVHOST_TRY_ASSIGN(const bool converts, must_convert());
  if (converts) {
    KVHOST_TRY(check_replica_files(files, data_dir, StrategyRecord{kNoStrategy}, strategy));
    return open_converted(options, std::move(environment));
  }
  KVHOST_TRY(check_conversion_is_wanted(files, data_dir, choice_, record));
  if (has_own_log || record) KVHOST_TRY(check_replica_files(files, data_dir, record, strategy));
  KVHOST_TRY(check_strategy_change(record, name));
  if (record && record->strategy == name && !has_own_log && !record->is_clean) {
    return Status(StatusCode::CONFIG_ERROR,
                  "[replication] plugin: the previous version of \"" + name +
                      "\" was not shut down cleanly. Some writes may exist only in its log, which "
                      "this version cannot read. Start the node with the previous version, stop it "
                      "with SIGTERM, and then upgrade");
  }
  const bool is_other = record ? record->strategy != strategy : has_own_log;
  if (is_other) unfinished_change_.reset();
  if (is_other && record && record->strategy != kNoStrategy) {
    if (record->strategy != name) KVHOST_TRY(old_.keep(record->strategy, options, environment));
    with_.log.log(engine::LogLevel::kWarning,
                  "changing the replication strategy from " + record->strategy + " to " + name +
                      "; once the node has started, the old log is deleted, and this node cannot "
                      "rejoin its old cluster");
  }
  // Nobody will replace the state: reads need not ask which one it is.
  if (!has_own_log) {
    const bool is_copy = is_unused_copy(files, data_dir);
    KVHOST_TRY_ASSIGN(auto engine, open_fixed(options, std::move(environment)));
    KVHOST_TRY(leave_checkpoint(files, data_dir, is_copy, *engine, with_.log));
    if (is_other) KVHOST_TRY(write_strategy_record(files, data_dir, {strategy, true}));
    // What lies under the name of the strategy that is at work is its own.
    if (name == kNoStrategy || (is_other && record->strategy != name)) {
      auto paths = strategy_files(files, data_dir, record ? record->strategy : strategy);
      if (!is_other) std::erase(paths, data_dir + "/" + kChangedFile);
      if (const Status removed = remove_paths(files, paths); !removed) {
        with_.log.log(engine::LogLevel::kWarning, removed.message());
      }
    }
    return engine;
  }
  KVHOST_TRY_ASSIGN(auto engine,
                    engine::ReplaceableEngine::open(data_dir, options, std::move(environment)));
  KVHOST_TRY_ASSIGN(const bool is_seed, files.exists(data_dir + "/" + kSeedFile));
  // A kvctl from before database ids makes a seed without beginning an incarnation.
  if (is_other && is_seed && engine->identity().incarnations.size() == 1) {
    KVHOST_TRY(engine->advance_sequence());
  }
  if (is_other) KVHOST_TRY(leave_checkpoint(files, data_dir, false, *engine, with_.log));
  if (is_other) KVHOST_TRY(begin_strategy(files, *engine, data_dir, strategy));
  KVHOST_TRY(write_strategy_record(files, data_dir, {strategy, false}));
  if (is_other && record) KVHOST_TRY(remove_strategy_files(files, data_dir, record->strategy));
  KVHOST_TRY(adopt_level());
  has_to_replay_ = !is_other && !record->is_clean;
  replaceable_ = engine.get();
  return std::unique_ptr<engine::Engine>(std::move(engine));
}

DataDirectory::Opened DataDirectory::open_fixed(const engine::Options& options,
                                                engine::Environment environment) {
  auto& files = with_.files;
  const std::string& data_dir = with_.path;
  KVHOST_TRY_ASSIGN(const std::string active, engine::active_state_directory(files, data_dir));
  if (active != data_dir) {
    KVHOST_TRY_ASSIGN(data_lock_, files.lock(data_dir + "/LOCK"));
  }
  KVHOST_TRY_ASSIGN(auto engine, engine::Engine::open(active, options, std::move(environment)));
  KVHOST_TRY(engine::remove_other_states(files, data_dir, active));
  return engine;
}

Status DataDirectory::adopt_level() {
  const std::string& data_dir = with_.path;
  const uint64_t level = read_feature_level(with_.files, data_dir);
  const uint64_t supported = with_.members.own_levels().supported;
  if (level > supported) {
    return Status(StatusCode::FORMAT_UNSUPPORTED,
                  data_dir + "/LEVEL: the cluster requires feature level " + std::to_string(level) +
                      ", but this version of kvhost supports only level " +
                      std::to_string(supported) + "; upgrade kvhost");
  }
  with_.members.set_level(level);
  return {};
}

bool DataDirectory::would_leave_strategy(const StrategyChoice& choice) const {
  const auto record =
      read_strategy_record(with_.files, with_.path).value_or(std::optional<StrategyRecord>());
  return record && record->strategy != kNoStrategy && record->strategy != choice.recorded();
}

void DataDirectory::started(const std::optional<RunningStrategy>& running) {
  if (has_started_) return;
  const bool is_waiting = running && choice_.has_own_log() && running->state.applied_index() == 0 &&
                          running->ordering.view().membership == "waiting";
  if (is_waiting) return;
  has_started_ = true;
  if (const Status removed = old_.discard(); !removed) {
    with_.log.log(engine::LogLevel::kWarning, removed.message());
  }
}

Result<bool> DataDirectory::is_seed() const {
  KVHOST_TRY_ASSIGN(const bool is_marked, with_.files.exists(with_.path + "/" + kSeedFile));
  // A strategy that knows no common base takes over a sole node as a seed.
  return is_marked || (unfinished_change_ && unfinished_change_->members.size() == 1 &&
                       (choice_.traits & KVH_TRAIT_COMMON_BASE) == 0);
}

// Asked while the strategy still runs, after the last request. What its log holds at that moment is
// to be in the state, whoever has ordered it; what comes later is another node's.
void DataDirectory::judge_log(const std::optional<RunningStrategy>& running,
                              std::chrono::steady_clock::time_point deadline) {
  if (replaceable_ == nullptr) return;
  const support::ClusterView view = running ? running->ordering.view() : support::ClusterView();
  if (!running || !view.describes_log()) {
    is_log_done_ = !has_to_replay_;
  } else {
    is_log_done_ = wait_for_log(running->ordering, view.last_batch_index,
                                std::min(deadline, later(kLogPatience))) &&
                   !running->state.has_unreadable_entry();
  }
  if (is_log_done_) return;
  with_.log.log(engine::LogLevel::kWarning,
                "cannot change the replication strategy: the log of " + choice_.name +
                    " holds writes that this node has not applied. They may have been "
                    "acknowledged, and a leader must confirm them first");
}

// Everything that was applied is in the tables: another strategy may take over. But not where the
// log of this one holds more.
void DataDirectory::end_replication() {
  if (replaceable_ == nullptr || !is_log_done_) return;
  const Status written = write_strategy_record(with_.files, with_.path, {choice_.name, true});
  if (!written) with_.log.log(engine::LogLevel::kWarning, written.message());
}

}  // namespace kvhost::host
