// How DataDirectory converts the data after a change of strategy has been committed. Each step can
// be repeated after a crash, because CHANGE keeps the phase "committed" until the last one.
#include <span>
#include <utility>

#include "kvhost/assert.hpp"
#include "kvhost/datadir/data_directory.hpp"
#include "kvhost/engine/change_history.hpp"
#include "kvhost/shell_text.hpp"

namespace kvhost::host {
namespace {

// Gives the state the same last writes on every member, and resets its position. It can be
// repeated.
Status complete_change(engine::Engine& engine, const ChangeRecord& change, bool has_own_log) {
  KVHOST_TRY_ASSIGN(const SealState state, SealState::read(engine));
  const bool is_reset = !has_own_log || engine.applied_position().strategy.empty();
  if (state.last_completed == change.id && is_reset) return {};
  if (change.members.size() > 1 && state.change != change.id) {
    return {StatusCode::CORRUPTION,
            "the data lacks the seal of the strategy change. If the cluster works, replace this "
            "node; otherwise run `kvctl cluster recover` on another member"};
  }
  for (const engine::WriteBatch& batch : state.completion(change.id)) {
    if (has_own_log) {
      const engine::OrderedBatch ordered{0, batch.bytes()};
      KVHOST_TRY_ASSIGN(const auto results, engine.apply({}, std::span(&ordered, 1)));
      KVHOST_TRY(results.front().outcome);
    } else {
      KVHOST_TRY_ASSIGN(const auto result, engine.write({}, batch));
      KVHOST_TRY(result.outcome);
    }
  }
  return engine.flush();
}

}  // namespace

Result<bool> DataDirectory::must_convert() {
  const std::string& name = choice_.name;
  const std::string& data_dir = with_.path;
  KVHOST_TRY_ASSIGN(unfinished_change_, read_change_record(with_.files, data_dir));
  if (!unfinished_change_ || unfinished_change_->phase == ChangePhase::kConfirmed) return false;
  ChangeRecord& change = *unfinished_change_;
  const std::string recover = "`kvctl cluster recover " + shell_path(data_dir) + "`";
  if (!change.includes(with_.node_id)) {
    return Status(StatusCode::CONFIG_ERROR,
                  "this node has retired, because the change of the strategy kept only " +
                      change.leader + ". Move " + data_dir + " aside to start empty, or run " +
                      recover + " to use its outdated data");
  }
  if (change.strategy == name) return change.phase == ChangePhase::kCommitted;
  if (change.members.size() > 1) {
    return Status(StatusCode::CONFIG_ERROR,
                  "the cluster has changed its strategy to " + change.strategy +
                      ", but [replication] names " + name + ". Name " + change.strategy +
                      ". If that cannot start on any member, run " + recover + " on one of them");
  }
  // A sole node that has not written under the new strategy may choose another one.
  change.strategy = name;
  return true;
}

DataDirectory::Opened DataDirectory::open_converted(const engine::Options& options,
                                                    engine::Environment environment) {
  const bool has_own_log = choice_.has_own_log();
  engine::ChangeHistory* const history = environment.history;
  std::unique_ptr<engine::Engine> engine;
  if (has_own_log) {
    KVHOST_TRY(adopt_level());
    KVHOST_TRY_ASSIGN(engine,
                      engine::ReplaceableEngine::open(with_.path, options, std::move(environment)));
  } else {
    KVHOST_TRY_ASSIGN(engine, open_fixed(options, std::move(environment)));
  }
  KVHOST_TRY(convert(*engine, history, unfinished_change_.value_or(ChangeRecord())));
  if (has_own_log) replaceable_ = static_cast<engine::ReplaceableEngine*>(engine.get());
  return engine;
}

Status DataDirectory::convert(engine::Engine& engine, engine::ChangeHistory* history,
                              ChangeRecord change) {
  KVHOST_ASSERT(change.phase != ChangePhase::kConfirmed, "an undecided change is converted");
  const bool has_own_log = choice_.has_own_log();
  auto& files = with_.files;
  const std::string& data_dir = with_.path;
  if (std::exchange(change.phase, ChangePhase::kCommitted) != ChangePhase::kCommitted) {
    KVHOST_TRY(write_change_record(files, data_dir, change));
  }
  // A watcher's last progress mark is the seal if its member has missed the commit.
  if (history != nullptr && change.seal_version != 0 &&
      engine.last_sequence() == change.seal_version + 1) {
    history->reset(change.seal_version, engine.last_sequence());
  }
  KVHOST_TRY(complete_change(engine, change, has_own_log));
  const std::string strategy = choice_.recorded();
  KVHOST_TRY_ASSIGN(const auto old, read_strategy_record(files, data_dir));
  if (old) KVHOST_TRY(old_.set_aside(log_folders(files, data_dir, old->strategy)));
  KVHOST_TRY(remove_paths(files, log_folders(files, data_dir, strategy)));
  KVHOST_TRY(remove_paths(files, {data_dir + "/" + kSectionFile, data_dir + "/" + kSeedFile}));
  KVHOST_TRY(write_strategy_record(files, data_dir, {strategy, !has_own_log}));
  with_.log.log(engine::LogLevel::kInfo,
                "the data was converted for the replication strategy " + change.strategy);
  change.phase = ChangePhase::kConverted;
  unfinished_change_ = has_own_log ? std::optional(change) : std::nullopt;
  return has_own_log ? write_change_record(files, data_dir, change)
                     : finish_change_record(files, data_dir, change.id);
}

}  // namespace kvhost::host
