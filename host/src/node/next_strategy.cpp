#include "node/next_strategy.hpp"

#include <algorithm>
#include <utility>

#include "node/next_section.hpp"
#include "node/node.hpp"
#include "node/own_program.hpp"
#include "node/running_section.hpp"

namespace kvhost::host {

Result<NextStrategy> read_next_strategy(const NodeContext& context,
                                        const MembershipOwner& membership,
                                        const ComponentsOwner& components) {
  const NodeSettings& settings = context.settings;
  Part* const strategy = membership.strategy();
  KVHOST_TRY(OwnProgram::check());
  Diagnostics diagnostics;
  auto parts = prepare_node(context.request, diagnostics);
  if (!parts || !diagnostics.empty()) return diagnostics.to_status();
  const auto refuse = [&, place = parts->settings.replication.place](const std::string& why) {
    return Status(StatusCode::CONFIG_ERROR, place.to_string() + ": " + why);
  };
  if (parts->settings.id != settings.id || parts->settings.data_dir != settings.data_dir) {
    return refuse("[node] id and data_dir cannot change together with the strategy");
  }
  // The size limits apply to the records of the change too.
  const engine::Options& limits = parts->settings.engine;
  if (std::min({limits.max_key_size, limits.max_value_size, settings.engine.max_key_size,
                settings.engine.max_value_size}) < 32) {
    return refuse("the change needs an [engine] max_key_size and max_value_size of at least 32B");
  }
  const auto& planned = parts->plan.replication;
  const NextSection next{planned ? planned->component.name : kNoStrategy,
                         planned ? planned->values : OptionValues()};
  if (next.strategy == (strategy == nullptr ? kNoStrategy : strategy->instance->name())) {
    return refuse("[replication] names " + next.strategy +
                  ", which the node already runs; name the new strategy on every member")
        .with_reason(support::kStrategyIsUnchanged);
  }
  if (!names_a_strategy(parts->settings.replication)) {
    return refuse("the configuration names no [replication] plugin; set it to \"none\" explicitly");
  }
  std::vector<std::string> held;
  for (const ListeningAddress& own : components.addresses()) held.push_back(own.address);
  std::vector<Part*> listeners = components.running().of_kind({});
  if (strategy != nullptr) listeners.push_back(strategy);
  for (const Part* const part : listeners) {
    if (const OptionValue* const listen = part->plan.values.find("listen"))
      held.push_back(listen->string);
  }
  if (const Status bound = check_ports(parts->plan, held); !bound) {
    return Status(StatusCode::CONFIG_ERROR, bound.message());
  }
  const auto quiet = Log::to_stderr(LogLevel::kError, settings.log_format);
  NextStrategy checked;
  KVHOST_TRY(Node::check(std::move(*parts), *quiet, diagnostics, &checked.traits));
  KVHOST_TRY_ASSIGN(checked.section, next.describe());
  if (const OptionValue* const listen = next.options.find("listen"))
    checked.listen = listen->string;
  checked.check_members = [id = context.id, next](const std::vector<std::string>& members) {
    return next.check_members(members, id);
  };
  return checked;
}

}  // namespace kvhost::host
