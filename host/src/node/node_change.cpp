// What a change of strategy needs of the node: a check of its configuration, and a restart.
#include <unistd.h>

#include <algorithm>
#include <csignal>
#include <utility>

#include "node/next_section.hpp"
#include "node/node.hpp"
#include "node/own_program.hpp"
#include "node/running_section.hpp"

namespace kvhost::host {

Result<NextStrategy> Node::read_next_strategy() {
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
  const NextSection next{planned ? planned->component.name : kNoStrategy,
                         planned ? planned->values : OptionValues()};
  if (next.strategy == (ordering_ == nullptr ? kNoStrategy : ordering_->name())) {
    return refuse("[replication] names " + next.strategy +
                  ", which the node already runs; name the new strategy on every member")
        .with_reason(support::kStrategyIsUnchanged);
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
  if (const Status bound = check_ports(parts->plan, held); !bound) {
    return Status(StatusCode::CONFIG_ERROR, bound.message());
  }
  const auto quiet = Log::to_stderr(LogLevel::kError, settings_.log_format);
  NextStrategy checked;
  KVHOST_TRY(check(std::move(*parts), *quiet, diagnostics, &checked.traits));
  KVHOST_TRY_ASSIGN(checked.section, next.describe());
  if (const OptionValue* const listen = next.options.find("listen"))
    checked.listen = listen->string;
  checked.check_members = [this, next](const std::vector<std::string>& members) {
    return next.check_members(members, node_id_);
  };
  return checked;
}

std::optional<RunningStrategy> Node::running_strategy() const {
  if (ordering_ == nullptr) return std::nullopt;
  return RunningStrategy{*ordering_, ordering_->state_machine()};
}

// The signal gives this shutdown the usual time limit, and makes the operator's a second signal,
// which ends the process instead of restarting it.
bool Node::request_stop() { return !control_.stop_requested() && ::kill(::getpid(), SIGTERM) == 0; }

void Node::attach_change() {
  const auto stop = [this] { return request_stop(); };
  change_ = std::make_unique<StrategyChange>(
      StrategyChange::Parts{engine::posix_file_system(), settings_.data_dir, node_id_, *engine_,
                            running_strategy(), members_, node_log_,
                            [this] { return text_of_section(settings_.replication); },
                            [this] { return read_next_strategy(); }, stop},
      data_.unfinished_change());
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

}  // namespace kvhost::host
