#include "node/part_changes.hpp"

#include <algorithm>

#include "kvhost/abi/metrics.h"
#include "kvhost/abi/service.h"
#include "kvhost/abi/transport.h"

namespace kvhost::host {
namespace {

std::string listen_option(const OptionValues& values) {
  const OptionValue* const listen = values.find("listen");
  return listen == nullptr ? "" : listen->string;
}

std::string name_and_version(const LoadedComponent& component) {
  return component.name + " " + component.plugin_version;
}

}  // namespace

OptionValues PartChanges::merge(const Schema& schema, const OptionValues& before,
                                const OptionValues& after, const std::string& section) {
  OptionValues merged = before;
  for (const std::string& path : changed_options(before, after)) {
    const OptionSchema* const option = find_option(schema, path);
    const bool is_reloadable = option != nullptr && option->reloadable;
    if (is_reloadable) merged.put(path, after.at(path));
    (is_reloadable ? applied : needs_restart).emplace_back(section).append(" ").append(path);
  }
  return merged;
}

void PartChanges::plan_options(Part& part, const OptionValues& values) {
  const OptionValues& before = part.instance->values();
  OptionValues after =
      merge(part.plan.component.options, before, values, part.plan.context.section);
  if (!after.same_as(before) || part.plan.has_flag(KVH_COMPONENT_RELOADS_FILES)) {
    reconfigurations_.push_back({&part, before, std::move(after)});
  }
}

const OptionValues& PartChanges::options_of(const Part& part) const {
  const auto found = std::ranges::find(reconfigurations_, &part, &Reconfiguration::part);
  return found == reconfigurations_.end() ? part.instance->values() : found->after;
}

void PartChanges::plan_swap(Part* old, std::optional<PlannedComponent> next) {
  if (old != nullptr && next && old->is(KVH_KIND_TRANSPORT) && !old->listens_through_host()) {
    needs_restart.push_back("the new file of " + old->plan.component.name +
                            ", which opens its own sockets");
    return;
  }
  if (old == nullptr) {
    applied.push_back("added " + name_and_version(next->component));
  } else if (!next) {
    applied.push_back("removed " + name_and_version(old->plan.component));
  } else {
    applied.push_back("replaced " + name_and_version(old->plan.component) + " with " +
                      name_and_version(next->component));
  }
  if (old != nullptr && old->instance->calls()->delay() != CallOwner::Delay::kNone) {
    needs_restart.push_back(
        "the end of " + old->instance->calls()->identity().describe() +
        ", because a call into it has not returned and still blocks its thread");
  }
  swaps_.push_back({old, std::move(next)});
}

void PartChanges::plan_pair(Part& part, PlannedComponent wanted) {
  const auto is_fixed = [&](const std::string& path) {
    return !find_option(wanted.component.options, path)->reloadable;
  };
  if (wanted.component.descriptor != part.plan.component.descriptor ||
      (part.is(KVH_KIND_SERVICE) &&
       std::ranges::any_of(changed_options(part.instance->values(), wanted.values), is_fixed))) {
    return plan_swap(&part, std::move(wanted));
  }
  plan_options(part, wanted.values);
  new_settings_.emplace_back(&part, std::move(wanted.settings));
}

void PartChanges::plan_kind(std::string_view kind, std::vector<PlannedComponent> wanted) {
  std::vector<Part*> unmatched = running_.of_kind(kind);
  // One transport may run several times, so parts with the same address are paired first.
  for (const bool needs_same_address : {true, false}) {
    std::erase_if(wanted, [&](const PlannedComponent& planned) {
      const auto match = std::ranges::find_if(unmatched, [&](const Part* part) {
        return part->plan.component.name == planned.component.name &&
               (!needs_same_address ||
                listen_option(part->instance->values()) == listen_option(planned.values));
      });
      if (match == unmatched.end()) return false;
      plan_pair(**match, planned);
      unmatched.erase(match);
      return true;
    });
  }
  for (PlannedComponent& planned : wanted) {
    const bool succeeds = kind == KVH_KIND_COMPACTION && !unmatched.empty();
    plan_swap(succeeds ? std::exchange(unmatched, {}).front() : nullptr, std::move(planned));
  }
  for (Part* const part : unmatched) plan_swap(part, std::nullopt);
}

// A new part takes the place of the old one or goes last, so pairing by position keeps the order.
void PartChanges::plan_filters(std::vector<PlannedComponent> wanted) {
  const std::vector<Part*> running = running_.of_kind(KVH_KIND_FILTER);
  for (std::size_t i = 0; i < std::max(running.size(), wanted.size()); ++i) {
    Part* const old = i < running.size() ? running[i] : nullptr;
    if (i >= wanted.size()) {
      plan_swap(old, std::nullopt);
    } else if (old != nullptr && old->plan.component.descriptor == wanted[i].component.descriptor &&
               old->instance->values().same_as(wanted[i].values) &&
               !old->plan.has_flag(KVH_COMPONENT_RELOADS_FILES)) {
      new_settings_.emplace_back(old, std::move(wanted[i].settings));
    } else {
      plan_swap(old, std::move(wanted[i]));
    }
  }
}

Status PartChanges::create_parts(Diagnostics& diagnostics) {
  std::size_t transports = running_.of_kind(KVH_KIND_TRANSPORT).size();
  for (const Swap& swap : swaps_) {
    if (swap.old == nullptr && swap.plan->component.kind == KVH_KIND_TRANSPORT) ++transports;
  }
  for (Swap& swap : swaps_) {
    if (!swap.plan) continue;
    KVHOST_TRY_ASSIGN(swap.next, factory_.create(*swap.plan, transports, diagnostics));
  }
  return {};
}

Status PartChanges::start_transports_and_others() {
  std::vector<const kvh_net*> leaving;
  for (const Swap& swap : swaps_) {
    if (swap.old != nullptr && swap.old->net != nullptr) leaving.push_back(swap.old->net);
  }
  for (const Swap& swap : swaps_) {
    if (swap.next == nullptr || swap.next->is(KVH_KIND_EXPORTER)) continue;
    if (swap.next->net != nullptr) net::NetService::prepare_handover(swap.next->net, leaving);
    KVHOST_TRY(factory_.start(*swap.next));
  }
  return {};
}

// An exporter opens its own socket, so the old one must release the port first.
Status PartChanges::start_exporters() {
  for (const Swap& swap : swaps_) {
    if (swap.next == nullptr || !swap.next->is(KVH_KIND_EXPORTER)) continue;
    for (Swap& other : swaps_) {
      if (other.old == nullptr || !other.old->is(KVH_KIND_EXPORTER)) continue;
      if (other.is_old_stopped || other.old->addresses().empty()) continue;
      other.old->instance->stop(std::chrono::steady_clock::now() + std::chrono::seconds(1));
      other.is_old_stopped = true;
    }
    KVHOST_TRY(factory_.start(*swap.next));
  }
  return {};
}

void PartChanges::restart_exporter(Part& old) {
  PlannedComponent plan = old.plan;
  plan.values = old.instance->values();
  Diagnostics ignored;
  auto again = factory_.create(std::move(plan), 0, ignored);
  const Status started = again ? factory_.start(**again) : again.error();
  if (!started) log_.error("cannot restart the previous exporter: " + started.message());
  running_.replace(&old, started ? std::move(*again) : nullptr);
}

Status PartChanges::prepare(Diagnostics& diagnostics) {
  // An undo cannot bring back the earlier content of a file, so files are read as the last step.
  const auto readers = std::stable_partition(
      reconfigurations_.begin(), reconfigurations_.end(),
      [](const auto& one) { return !one.part->plan.has_flag(KVH_COMPONENT_RELOADS_FILES); });
  auto next = reconfigurations_.begin();
  const auto reconfigure_up_to = [&](auto end) -> Status {
    for (; next != end; ++next) {
      const auto& [part, before, after] = *next;
      Status status = part->instance->reconfigure(after, part->plan.context, diagnostics);
      if (status) continue;
      if (diagnostics.empty()) diagnostics.add(part->plan.place, status.message());
      return status;
    }
    return {};
  };
  Status status = create_parts(diagnostics);
  if (status) status = reconfigure_up_to(readers);
  if (status) status = start_transports_and_others();
  if (status) status = start_exporters();
  if (status) status = reconfigure_up_to(reconfigurations_.end());
  if (status) return {};

  if (diagnostics.empty()) {
    diagnostics.add({}, status.message());
  } else {
    status = {StatusCode::INVALID_ARGUMENT, diagnostics.to_status().message()};
  }
  while (next != reconfigurations_.begin()) {
    const auto& [part, before, after] = *--next;
    Diagnostics ignored;
    const Status back = part->instance->reconfigure(before, part->plan.context, ignored);
    if (!back) log_.error("cannot restore the previous options: " + back.message());
  }
  for (Swap& swap : swaps_) swap.next.reset();
  for (const Swap& swap : swaps_) {
    if (swap.is_old_stopped) restart_exporter(*swap.old);
  }
  return status;
}

void PartChanges::commit() {
  for (auto& [part, settings] : new_settings_) part->plan.settings = std::move(settings);
  for (Swap& swap : swaps_) running_.replace(swap.old, std::move(swap.next));
}

}  // namespace kvhost::host
