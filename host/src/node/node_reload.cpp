#include "node/node_reload.hpp"

#include <algorithm>
#include <boost/json.hpp>

#include "config/node_schema.hpp"
#include "kvhost/abi/metrics.h"
#include "kvhost/abi/replication.h"
#include "kvhost/abi/service.h"
#include "kvhost/abi/transport.h"
#include "node/chosen_policy.hpp"
#include "plugin/plugin_library.hpp"

namespace kvhost::host {
namespace {

std::string joined(const std::vector<std::string>& words) {
  std::string text;
  for (const auto& word : words) text += (text.empty() ? "" : ", ") + word;
  return text;
}

bool has_changed_on_disk(const LoadedComponent& component) {
  return plugin_content_hash(component.file) != component.content_hash;
}

// Whether the next start would load other code, perhaps from another directory.
bool has_new_strategy_file(PluginRegistry& registry, const PlannedComponent& plan) {
  const auto file = registry.file_of(KVH_KIND_REPLICATION, plan.settings.plugin);
  return plugin_content_hash(file.value_or(plan.component.file)) != plan.component.content_hash;
}

bool is_named(const PluginManifest& manifest, const std::string& component,
              const std::string& name) {
  return name.empty() || name == component || name == manifest.id ||
         name == manifest.id + "/" + component;
}

Status check_is_installed(const PluginRegistry& registry, const std::string& name) {
  for (const PluginCandidate& candidate : registry.candidates()) {
    if (!candidate.manifest) continue;
    for (const ManifestComponent& component : candidate.manifest->components) {
      if (!is_named(*candidate.manifest, component.name, name)) continue;
      if (candidate.state != CandidateState::kFailed) return {};
      return {StatusCode::PLUGIN_INCOMPATIBLE, candidate.path + ": " + candidate.reason};
    }
  }
  return {StatusCode::INVALID_ARGUMENT,
          "no readable plugin file provides \"" + name +
              "\"; `kvctl plugin list` shows the files that were found"};
}

// A file that cannot be read may be the reason why a reload has found nothing to do.
Status check_files_are_usable(const PluginRegistry& registry) {
  const auto& candidates = registry.candidates();
  const auto failed =
      std::ranges::find(candidates, CandidateState::kFailed, &PluginCandidate::state);
  if (failed == candidates.end()) return {};
  return {StatusCode::PLUGIN_INCOMPATIBLE,
          "nothing was replaced, and " + failed->path + " cannot be used: " + failed->reason};
}

}  // namespace

void Reloader::add_findings(NodeFindings& findings) const {
  findings.has_last_reload_failed = has_last_failed_;
  findings.has_config_changed = file_.has_changed();
  const detail::MutexLock lock(mutex_);
  findings.pending_restart = pending_restart_;
}

void Reloader::collect(std::vector<MetricFamily>& out) {
  collect_reload_metrics(own_findings(), out);
}

bool Reloader::can_change_retention(const NodeSettings& fresh) const {
  return fresh.engine.history_retention.count() != 0 &&
         storage_.engine().history_statistics().is_enabled;
}

// Returns the settings that will be in force.
NodeSettings Reloader::plan_reload(const NodeSettings& fresh, PartChanges& changes,
                               Diagnostics& diagnostics) {
  NodeSettings next = settings_;
  Part* const strategy = membership_.strategy();
  for (const auto& section : host_sections()) {
    auto& kept = next.sections.find(section.name)->second;
    Schema schema = section.options;
    for (OptionSchema& option : schema) {
      if (option.path == "retention" && !can_change_retention(fresh)) option.reloadable = false;
    }
    kept = changes.merge(schema, kept, fresh.sections.find(section.name)->second,
                         "[" + section.name + "]");
  }
  if (can_change_retention(fresh)) next.engine.history_retention = fresh.engine.history_retention;
  if (fresh.engine.allow_lossy_drop != settings_.engine.allow_lossy_drop) {
    changes.needs_restart.emplace_back("[compaction] allow_lossy_drop");
  }
  if (diagnostics.empty() && (fresh.security.has_tls() != settings_.security.has_tls() ||
                              fresh.authenticators.empty() != settings_.authenticators.empty())) {
    diagnostics.add({}, "[security]: turning TLS or authentication on or off requires a restart");
  }
  next.plugin_path = fresh.plugin_path;
  next.log_level = fresh.log_level;
  next.drain_timeout = fresh.drain_timeout;
  next.handover_timeout = fresh.handover_timeout;
  next.security = fresh.security;
  next.security.allow_insecure = settings_.security.allow_insecure;
  next.authenticators = fresh.authenticators;
  next.compaction = fresh.compaction;
  next.transports = fresh.transports;
  next.exporters = fresh.exporters;
  next.services = fresh.services;
  next.filters = fresh.filters;
  next.copy_encryption_from(fresh);

  if (fresh.replication.plugin != settings_.replication.plugin) {
    changes.needs_restart.emplace_back(
        "[replication] plugin (run `kvctl cluster change-strategy`)");
  } else if (strategy != nullptr) {
    next.replication = fresh.replication;  // for the saved section
    const PlannedComponent& plan = strategy->plan;
    const auto& options = fresh.replication.options;
    changes.plan_options(*strategy,
                         validate_options(plan.component.options, options ? &*options : nullptr,
                                          plan.context, fresh.replication.place, diagnostics));
    if (has_new_strategy_file(registry_, plan)) {
      changes.needs_restart.push_back("the new file of " + plan.component.name);
    }
    // The running strategy does not need its file, but the next start does.
    const auto file = registry_.file_of(KVH_KIND_REPLICATION, fresh.replication.plugin);
    if (!file && fresh.plugin_path != settings_.plugin_path) {
      diagnostics.add(fresh.replication.place,
                      "[replication] plugin: the node could not start again with the new "
                      "[node] plugin_path: " +
                          file.error().message());
    }
  }
  NodeSettings replaceable = next;
  replaceable.replication = {};
  replaceable.authenticators.clear();
  // A policy that an administrator has chosen stays, until the file names another one.
  bool has_chosen_policy_lost_its_file = false;
  for (const Part* const policy : components_.running().of_kind(KVH_KIND_COMPACTION)) {
    if (fresh.compaction.plugin == settings_.compaction.plugin &&
        policy->plan.settings.plugin != settings_.compaction.plugin) {
      has_chosen_policy_lost_its_file =
          !registry_.file_of(KVH_KIND_COMPACTION, policy->plan.settings.plugin);
      if (!has_chosen_policy_lost_its_file) replaceable.compaction = policy->plan.settings;
    }
  }
  NodePlan plan = plan_node(replaceable, registry_, diagnostics);
  if (!diagnostics.empty()) return next;
  if (plan.compaction && !has_chosen_policy_lost_its_file) {
    changes.plan_kind(KVH_KIND_COMPACTION, {std::move(*plan.compaction)});
  }
  changes.plan_kind(KVH_KIND_TRANSPORT, std::move(plan.transports));
  changes.plan_kind(KVH_KIND_EXPORTER, std::move(plan.exporters));
  changes.plan_kind(KVH_KIND_SERVICE, std::move(plan.services));
  changes.plan_filters(std::move(plan.filters));
  return next;
}

// Returns null after adding to the diagnostics.
std::unique_ptr<SecurityState> Reloader::load_security(const NodeSettings& settings,
                                                   PartChanges& changes, Diagnostics& diagnostics) {
  const auto authenticators =
      plan_components(settings, settings.authenticators, registry_, diagnostics);
  if (!diagnostics.empty()) return nullptr;
  // The services' own errors are reported when the services are planned.
  Diagnostics ignored;
  const auto services = plan_components(settings, settings.services, registry_, ignored);
  const Part* const strategy = membership_.strategy();
  auto state = access_.loader().load(settings, authenticators,
                                     strategy ? &changes.options_of(*strategy) : nullptr, services,
                                     diagnostics);
  if (state == nullptr) return nullptr;
  if (const Status started = SecurityLoader::start(*state); !started) {
    diagnostics.add({}, started.message());
    return nullptr;
  }
  if (!state->certificates.expiries().empty()) changes.applied.emplace_back("certificates");
  if (!authenticators.empty()) changes.applied.emplace_back("users");
  return state;
}

NodeKeys Reloader::load_keys(const NodeSettings& settings, PartChanges& changes,
                             Diagnostics& diagnostics) {
  auto keys = encryption_.prepare(settings);
  if (!keys) {
    diagnostics.add({}, keys.error().message());
    return {};
  }
  if (!keys->ids.empty() || settings_.key_provider) changes.applied.emplace_back("encryption keys");
  return std::move(*keys);
}

void Reloader::commit(PartChanges& changes) {
  components_.commit(changes);
  after_commit_();
  components_.publish_pages();
}

Result<std::string> Reloader::reload() {
  Diagnostics diagnostics;
  const uint64_t fingerprint = file_.read();
  std::optional<NodeSettings> next = read_node_settings(context_.request, diagnostics);
  PartChanges changes = components_.begin_changes(next ? *next : settings_);
  if (next) membership_.note_bootstrap(*next);
  const std::string configured = next ? next->replication.plugin : "";
  if (next) next = plan_reload(*next, changes, diagnostics);
  NodeKeys keys = diagnostics.empty() ? load_keys(*next, changes, diagnostics) : NodeKeys();
  auto security = diagnostics.empty() ? load_security(*next, changes, diagnostics) : nullptr;
  has_last_failed_ = security == nullptr || !changes.prepare(diagnostics);
  if (has_last_failed_) {
    components_.scan_plugins(settings_);
    access_.audit_reload(false, diagnostics.to_status().message());
    components_.publish_pages();
    for (const auto& item : diagnostics.items()) node_log_.error(item.to_string());
    const std::string failure = "reloading the configuration failed; nothing was changed";
    node_log_.error(failure);
    return diagnostics.to_status().with_context(failure);
  }
  membership_.note_configured_strategy(
      configured != settings_.replication.plugin ? std::optional(configured) : std::nullopt);
  access_.apply(std::move(security));
  access_.audit_reload(true, joined(changes.applied));
  settings_ = std::move(*next);
  encryption_.apply(std::move(keys));
  context_.log.set_level(settings_.log_level);
  context_.store.set_slow_threshold(settings_.sections.at("node").duration("slow_request"));
  if (can_change_retention(settings_)) {
    const Status set = storage_.engine().set_history_retention(settings_.engine.history_retention);
    if (!set) node_log_.error(set.message());
  }
  file_.accept(fingerprint);
  {
    const detail::MutexLock lock(mutex_);
    pending_restart_ = changes.needs_restart;
    // Only a start without data reads this option, so no restart is needed for it.
    if (const Part* const strategy = membership_.strategy()) {
      std::erase(pending_restart_, strategy->plan.context.section + " bootstrap");
    }
  }
  commit(changes);
  for (const Diagnostic& warning : diagnostics.warnings()) node_log_.warning(warning.to_string());
  std::string report = changes.applied.empty() ? "reloaded: no reloadable option has changed"
                                               : "reloaded: " + joined(changes.applied);
  node_log_.info(report);
  report += components_.warn_about_limited_users();
  if (changes.needs_restart.empty()) return report;
  const std::string pending =
      "these changes take effect only after a restart: " + joined(changes.needs_restart);
  node_log_.warning(pending);
  return report + "\n" + pending;
}

Result<std::string> Reloader::reload_plugins(std::string_view name) {
  std::string answer;
  KVHOST_TRY(context_.control.call([&]() -> Status {
    KVHOST_TRY_ASSIGN(answer, replace_changed_plugins(std::string(name)));
    return {};
  }));
  return answer;
}

Result<std::string> Reloader::replace_changed_plugins(const std::string& name) {
  Diagnostics diagnostics;
  PartChanges changes = components_.begin_changes(settings_);
  components_.publish_pages();
  bool is_running = name.empty();
  const auto is_wanted = [&](const LoadedComponent& component) {
    const bool has_name = is_named(component.manifest, component.name, name);
    is_running = is_running || has_name;
    return has_name;
  };
  for (Part* const part : components_.running().of_kind({})) {
    if (!is_wanted(part->plan.component)) continue;
    auto next = plan_component(settings_, part->plan.settings, registry_, diagnostics);
    if (next && next->component.descriptor != part->plan.component.descriptor) {
      changes.plan_swap(part, std::move(next));
    }
  }
  const Part* const strategy = membership_.strategy();
  if (strategy != nullptr && is_wanted(strategy->plan.component) &&
      has_new_strategy_file(registry_, strategy->plan)) {
    changes.needs_restart.push_back("the new file of " + strategy->plan.component.name);
  }
  bool has_new_authenticator = false;
  for (const ComponentInstance* const authenticator : access_.loader().authenticators()) {
    if (!is_wanted(authenticator->component()) ||
        !has_changed_on_disk(authenticator->component())) {
      continue;
    }
    has_new_authenticator = true;
    changes.applied.push_back("replaced " + authenticator->name());
  }
  if (!is_running) KVHOST_TRY(check_is_installed(registry_, name));
  auto security = has_new_authenticator ? load_security(settings_, changes, diagnostics) : nullptr;
  if (!diagnostics.empty() || !changes.prepare(diagnostics)) {
    const Status failure(StatusCode::PLUGIN_INCOMPATIBLE,
                         "nothing was replaced, and the old code keeps running: " +
                             diagnostics.to_status().message());
    components_.publish_pages();
    node_log_.error(failure.message());
    return failure;
  }
  if (!name.empty() && changes.applied.empty() && !changes.needs_restart.empty()) {
    return Status(StatusCode::NOT_SUPPORTED,
                  "restart the node to load " + joined(changes.needs_restart));
  }
  if (name.empty() && changes.applied.empty()) KVHOST_TRY(check_files_are_usable(registry_));
  if (security != nullptr) access_.apply(std::move(security));
  commit(changes);
  if (!changes.applied.empty()) node_log_.info("reloaded: " + joined(changes.applied));
  return boost::json::serialize(
      boost::json::object{{"changes", boost::json::value_from(changes.applied)},
                          {"needs_restart", boost::json::value_from(changes.needs_restart)},
                          {"node", context_.id}});
}

Status Reloader::use_compaction(std::string_view name, std::string_view options) {
  return context_.control.call([this, name = std::string(name), options = std::string(options)] {
    return switch_compaction(name, options);
  });
}

// The operator may have edited the file without a reload, so it is read again.
bool Reloader::is_policy_configured() {
  bool is_same = false;
  static_cast<void>(context_.control.call([&] {
    Diagnostics diagnostics;
    const std::optional<NodeSettings> file = read_node_settings(context_.request, diagnostics);
    for (const Part* const policy : components_.running().of_kind(KVH_KIND_COMPACTION)) {
      const PlannedComponent& plan = policy->plan;
      if (!file || !is_named(plan.component.manifest, plan.component.name, file->compaction.plugin))
        continue;
      const auto& options = file->compaction.options;
      is_same = validate_options(plan.component.options, options ? &*options : nullptr,
                                 plan.context, file->compaction.place, diagnostics)
                    .same_as(policy->instance->values()) &&
                diagnostics.empty();
    }
    return Status();
  }));
  return is_same;
}

Status Reloader::switch_compaction(const std::string& name, const std::string& options) {
  KVHOST_TRY_ASSIGN(const ComponentSettings chosen,
                    chosen_policy(settings_, name, options, "compaction use " + name,
                                  "compaction use --options"));
  Diagnostics diagnostics;
  PartChanges changes = components_.begin_changes(settings_);
  auto planned = plan_component(settings_, chosen, registry_, diagnostics);
  components_.publish_pages();
  if (!diagnostics.empty()) {
    return {StatusCode::INVALID_ARGUMENT, diagnostics.to_status().message()};
  }
  changes.plan_swap(components_.policy(), std::move(planned));
  KVHOST_TRY(changes.prepare(diagnostics));
  commit(changes);
  return {};
}

}  // namespace kvhost::host
