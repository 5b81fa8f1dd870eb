// What a change of strategy needs of the node: a check of its configuration before the restart, and
// the conversion of its data afterwards.
#include <unistd.h>

#include <algorithm>
#include <csignal>
#include <span>
#include <utility>

#include "kvhost/shell_text.hpp"
#include "node/node.hpp"
#include "node/own_program.hpp"
#include "node/saved_section.hpp"
#include "node/strategy_record.hpp"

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

Result<NextSection> Node::read_next_section() {
  KVHOST_TRY(OwnProgram::check());
  Diagnostics diagnostics;
  auto parts = prepare_node(request_, diagnostics);
  if (!parts || !diagnostics.empty()) return diagnostics.to_status();
  const auto refuse = [&, place = parts->settings.replication.place](const std::string& why) {
    return Status(StatusCode::CONFIG_ERROR, place.to_string() + ": " + why);
  };
  if (parts->settings.id != settings_.id || parts->settings.data_dir != settings_.data_dir) {
    return refuse("[node] id and data_dir cannot change together with the strategy");
  }
  // The size limits apply to the records of the change too.
  const engine::Options& limits = parts->settings.engine;
  if (std::min({limits.max_key_size, limits.max_value_size, settings_.engine.max_key_size,
                settings_.engine.max_value_size}) < 32) {
    return refuse("the change needs an [engine] max_key_size and max_value_size of at least 32B");
  }
  const auto& planned = parts->plan.replication;
  NextSection next{planned ? planned->component.name : kNoStrategy, 0,
                   planned ? planned->values : OptionValues()};
  if (next.strategy == (ordering_ == nullptr ? kNoStrategy : ordering_->name())) {
    return refuse("[replication] names " + next.strategy +
                  ", which the node already runs; name the new strategy on every member");
  }
  if (!names_a_strategy(parts->settings.replication)) {
    return refuse("the configuration names no [replication] plugin; set it to \"none\" explicitly");
  }
  std::vector<std::string> held;
  for (const ListeningAddress& own : addresses()) held.push_back(own.address);
  std::vector<Part*> listeners = running_.of_kind({});
  if (replication_ != nullptr) listeners.push_back(replication_.get());
  for (const Part* const part : listeners) {
    if (const OptionValue* const listen = part->plan.values.find("listen"))
      held.push_back(listen->string);
  }
  KVHOST_TRY(check_ports(parts->plan, held));
  const auto quiet = Log::to_stderr(LogLevel::kError, settings_.log_format);
  KVHOST_TRY(check(std::move(*parts), *quiet, diagnostics, &next.traits));
  return next;
}

void Node::attach_change() {
  // The signal gives this shutdown the usual time limit, and makes the operator's a second signal,
  // which ends the process instead of restarting it.
  const auto stop = [this] {
    return !control_.stop_requested() && ::kill(::getpid(), SIGTERM) == 0;
  };
  change_ = std::make_unique<StrategyChange>(
      StrategyChange::Parts{settings_, *engine_, ordering_.get(), members_, node_log_,
                            [this] { return read_next_section(); }, stop},
      unfinished_change_);
}

Result<std::string> Node::change_strategy(std::string_view arguments) {
  std::string answer;
  KVHOST_TRY(control_.call([&]() -> Status {
    KVHOST_TRY_ASSIGN(const auto fields, change_->run(arguments));
    answer = boost::json::serialize(fields);
    return {};
  }));
  return answer;
}

Result<bool> Node::must_convert(const std::string& name) {
  const std::string& data_dir = settings_.data_dir;
  KVHOST_TRY_ASSIGN(unfinished_change_, read_change_record(data_dir));
  if (!unfinished_change_ || unfinished_change_->phase == ChangePhase::kConfirmed) return false;
  ChangeRecord& change = *unfinished_change_;
  const std::string recover = "`kvctl cluster recover " + shell_path(data_dir) + "`";
  if (!change.includes(settings_.id)) {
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

Result<std::unique_ptr<engine::Engine>> Node::open_converted(const engine::Options& options,
                                                             engine::Environment environment,
                                                             bool has_own_log) {
  std::unique_ptr<engine::Engine> engine;
  if (has_own_log) {
    KVHOST_TRY(adopt_level());
    KVHOST_TRY_ASSIGN(engine, engine::ReplaceableEngine::open(settings_.data_dir, options,
                                                              std::move(environment)));
  } else {
    KVHOST_TRY_ASSIGN(engine, open_fixed(options, std::move(environment)));
  }
  KVHOST_TRY(convert(*engine, unfinished_change_.value_or(ChangeRecord()), has_own_log));
  if (has_own_log) replaceable_ = static_cast<engine::ReplaceableEngine*>(engine.get());
  return engine;
}

Status Node::convert(engine::Engine& engine, ChangeRecord change, bool has_own_log) {
  auto& files = engine::posix_file_system();
  const std::string& data_dir = settings_.data_dir;
  if (std::exchange(change.phase, ChangePhase::kCommitted) != ChangePhase::kCommitted) {
    KVHOST_TRY(write_change_record(data_dir, change));
  }
  // A watcher's last progress mark is the seal if its member has missed the commit.
  if (change.seal_version != 0 && engine.last_sequence() == change.seal_version + 1) {
    history_.reset(change.seal_version, engine.last_sequence());
  }
  KVHOST_TRY(complete_change(engine, change, has_own_log));
  const std::string strategy = has_own_log ? change.strategy : kNoStrategy;
  KVHOST_TRY_ASSIGN(const auto old, read_strategy_record(files, data_dir));
  if (old) KVHOST_TRY(remove_paths(log_folders(data_dir, old->strategy)));
  KVHOST_TRY(remove_paths(log_folders(data_dir, strategy)));
  KVHOST_TRY(remove_paths({data_dir + "/" + kSectionFile, data_dir + "/" + kSeedFile}));
  KVHOST_TRY(write_strategy_record(files, data_dir, {strategy, !has_own_log}));
  node_log_.info("the data was converted for the replication strategy " + change.strategy);
  change.phase = ChangePhase::kConverted;
  unfinished_change_ = has_own_log ? std::optional(change) : std::nullopt;
  return has_own_log ? write_change_record(data_dir, change) : remove_change_record(data_dir);
}

}  // namespace kvhost::host
