#include "node/components_owner.hpp"

#include <algorithm>
#include <utility>

#include "config/node_schema.hpp"
#include "diagnosis/released_strategies.hpp"
#include "kvhost/abi/compaction.h"
#include "kvhost/abi/keys.h"
#include "kvhost/abi/metrics.h"
#include "kvhost/abi/replication.h"
#include "kvhost/abi/service.h"
#include "kvhost/abi/transport.h"
#include "kvhost/assert.hpp"
#include "kvhost/detail/boundary.hpp"
#include "metrics/filter_metrics.hpp"
#include "node/next_section.hpp"
#include "node/service_commands.hpp"
#include "plugin/plugin_report.hpp"
#include "support/watched_call.hpp"

namespace kvhost::host {

ComponentsOwner::ComponentsOwner(NodeContext& context, NodeParts& parts, StorageOwner& storage,
                                 MembershipOwner& membership, AccessOwner& access)
    : context_(context),
      storage_(storage),
      membership_(membership),
      access_(access),
      base_directory_(context.settings.base_directory),
      plan_(std::move(parts.plan)),
      registry_(std::move(parts.registry)),
      key_provider_(plan_.key_provider),
      hangs_(context.settings.sections.at("node").duration("hang_timeout")),
      factory_(context.settings, context.services, context.store, storage.journals().table(),
               context.node_log),
      running_(context.settings, context.node_log) {}

Status ComponentsOwner::create(Diagnostics& diagnostics, bool may_be_other_user) {
  KVHOST_INVARIANT(state_ == State::kPlanned, "the components are created twice");
  state_ = State::kCreated;
  Status first;
  const auto create_one = [&](const PlannedComponent& planned) {
    auto part = factory_.create(planned, plan_.transports.size(), diagnostics);
    if (may_be_other_user && part.status().reason() == KVH_REASON_PERMISSION_DENIED) {
      return diagnostics.warn(
          {}, part.error().message() + "; the node cannot start unless its own user has the right");
    }
    if (first) first = part.status();
    // A key provider is created here only to validate its options.
    if (!part || (*part)->is(KVH_KIND_KEYS)) return;
    if ((*part)->is(KVH_KIND_REPLICATION)) return membership_.adopt(std::move(*part));
    unstarted_.push_back(std::move(*part));
  };
  access_.load(plan_, diagnostics);
  if (plan_.key_provider) create_one(*plan_.key_provider);
  if (plan_.compaction) create_one(*plan_.compaction);
  if (plan_.replication) create_one(*plan_.replication);
  std::ranges::for_each(plan_.transports, create_one);
  // A service can then refuse a node that does not suit it, before the data is opened.
  if (first) {
    const StrategyChoice choice = membership_.choice();
    context_.store.announce(
        {context_.id, choice.name, choice.traits | support::released_strategy(choice.name).traits,
         configured_transports(), config_as_json(context_.settings, plan_.pages())});
  }
  for (const auto* const list : {&plan_.exporters, &plan_.services, &plan_.filters}) {
    std::ranges::for_each(*list, create_one);
  }
  return diagnostics.empty() ? first : diagnostics.to_status();
}

Status ComponentsOwner::prepare() {
  hangs_.start();
  Diagnostics diagnostics;
  KVHOST_TRY(create(diagnostics));
  // The new strategy would contact its peers before a transport could find its port in use.
  if (storage_.directory().would_leave_strategy(membership_.choice())) {
    if (const Status bound = check_ports(plan_, {}); !bound) return start_failure(bound);
  }
  for (const Diagnostic& warning : diagnostics.warnings()) {
    context_.node_log.warning(warning.to_string());
  }
  // The first reports go out before the transports listen, so they carry the configured addresses.
  std::vector<TransportFacts> configured = configured_transports();
  std::erase_if(configured, [](const auto& one) { return one.addresses.front().ends_with(":0"); });
  membership_.members().set_transports(configured);
  return {};
}

Status ComponentsOwner::start_policy() {
  KVHOST_INVARIANT(state_ == State::kCreated, "the policy starts out of order");
  return start_parts(KVH_KIND_COMPACTION);
}

Status ComponentsOwner::serve() {
  KVHOST_INVARIANT(state_ == State::kCreated, "the components start out of order");
  state_ = State::kServing;
  context_.services.metrics().add_source(this);
  KVHOST_TRY(start_parts(KVH_KIND_FILTER));
  chain_filters();
  warn_about_limited_users();
  KVHOST_TRY(start_parts(KVH_KIND_TRANSPORT));
  context_.store.start_expiry();
  membership_.members().set_transports(transports());
  KVHOST_TRY(start_parts(KVH_KIND_EXPORTER));
  return start_parts(KVH_KIND_SERVICE);
}

Status ComponentsOwner::start_parts(std::string_view kind) {
  for (std::unique_ptr<Part>& part : unstarted_) {
    if (part == nullptr || !part->is(kind)) continue;
    KVHOST_TRY(factory_.start(*part));
    running_.replace(nullptr, std::move(part));
  }
  std::erase(unstarted_, nullptr);
  return {};
}

void ComponentsOwner::mark_up() {
  KVHOST_INVARIANT(state_ == State::kServing && unstarted_.empty(), "a component has not started");
  publish_pages();
  is_up_ = true;
}

void ComponentsOwner::look() {
  KVHOST_INVARIANT(state_ == State::kServing, "the components do not run");
  running_.set_leader(membership_.leads());
  running_.advance_retired();
}

void ComponentsOwner::stop(Deadline deadline) {
  KVHOST_INVARIANT(state_ < State::kStopped, "the components are stopped twice");
  state_ = State::kStopped;
  // After a failed start, one of these may be running.
  for (const auto& part : unstarted_) {
    if (part != nullptr) part->instance->stop(deadline);
  }
  running_.begin_drain(KVH_KIND_TRANSPORT, deadline);
  context_.store.begin_drain();
  running_.await_drain(KVH_KIND_TRANSPORT, deadline);
  // The services drain after the clients, so that they see the last write.
  running_.begin_drain(KVH_KIND_SERVICE, deadline);
  running_.begin_drain(KVH_KIND_FILTER, deadline);
  running_.await_drain(KVH_KIND_SERVICE, deadline);
  running_.await_drain(KVH_KIND_FILTER, deadline);
  context_.store.finish_drain(deadline);
  running_.stop(KVH_KIND_TRANSPORT, deadline);
  running_.stop(KVH_KIND_SERVICE, deadline);
  // Only the threads of the transports call a filter, and they have ended.
  running_.stop(KVH_KIND_FILTER, deadline);
  running_.begin_drain(KVH_KIND_EXPORTER, deadline);
  running_.stop(KVH_KIND_EXPORTER, deadline);
  context_.services.metrics().remove_source(this);
}

void ComponentsOwner::release(Deadline deadline) {
  KVHOST_INVARIANT(state_ == State::kStopped, "the components are released before they stop");
  state_ = State::kReleased;
  hangs_.stop();
  running_.destroy_all(deadline);
  unstarted_.clear();
}

void ComponentsOwner::scan_plugins(const NodeSettings& settings) {
  registry_ = PluginRegistry::scan(PluginRegistry::search_path(settings.plugin_path));
}

PartChanges ComponentsOwner::begin_changes(const NodeSettings& settings) {
  KVHOST_INVARIANT(state_ == State::kServing && is_up_, "only a running node can be reloaded");
  scan_plugins(settings);
  return {running_, factory_, context_.node_log};
}

void ComponentsOwner::commit(PartChanges& changes) {
  Diagnostics ignored;  // A reload has reported them, and the pages can do without a plan.
  key_provider_ = plan_key_provider(context_.settings, registry_, ignored);
  KVHOST_INVARIANT(state_ == State::kServing, "only a running node can be reloaded");
  changes.commit();
  chain_filters();
  if (const Part* const current = policy()) storage_.use_policy(*current);
  membership_.members().set_transports(transports());
}

void ComponentsOwner::chain_filters() {
  FilterChain chain;
  for (const Part* const part : running_.of_kind(KVH_KIND_FILTER)) chain.push_back(part->filter);
  context_.store.set_filters(std::move(chain));
}

std::vector<Part*> ComponentsOwner::parts() const {
  std::vector<Part*> all = running_.of_kind({});
  for (const auto& part : unstarted_) all.push_back(part.get());
  return all;
}

Part* ComponentsOwner::policy() const {
  const std::vector<Part*> policies = running_.of_kind(KVH_KIND_COMPACTION);
  KVHOST_INVARIANT(policies.size() <= 1, "the node runs several compaction policies");
  return policies.empty() ? nullptr : policies.front();
}

void ComponentsOwner::check_limited_users(Diagnostics& diagnostics) const {
  for (const Part* const part : parts()) {
    if (part->is(KVH_KIND_FILTER)) access_.check_limited_users(*part, diagnostics);
  }
}

std::string ComponentsOwner::warn_about_limited_users() {
  Diagnostics diagnostics;
  check_limited_users(diagnostics);
  std::string lines;
  for (const Diagnostic& warning : diagnostics.warnings()) {
    context_.node_log.warning(warning.to_string());
    lines.append("\n").append(warning.to_string());
  }
  return lines;
}

std::vector<TransportFacts> ComponentsOwner::configured_transports() const {
  std::vector<TransportFacts> configured;
  for (const auto& part : unstarted_) {
    const OptionValue* const listen = part->plan.values.find("listen");
    if (!part->is(KVH_KIND_TRANSPORT) || listen == nullptr) continue;
    configured.push_back({part->plan.component.name, {listen->string}, {}, part->needs_tls});
  }
  return configured;
}

std::vector<ListeningAddress> ComponentsOwner::addresses() const {
  std::vector<ListeningAddress> all;
  for (const Part* const part : running_.of_kind({})) {
    for (std::string& address : part->addresses()) {
      all.push_back({part->instance->name(), std::move(address)});
    }
  }
  return all;
}

std::vector<TransportFacts> ComponentsOwner::transports() const {
  std::vector<TransportFacts> all;
  running_.for_each(KVH_KIND_TRANSPORT, [&](const Part& transport) {
    const ComponentInstance& instance = *transport.instance;
    TransportFacts facts{instance.name(), transport.addresses(), "", transport.needs_tls};
    const auto* table = instance.table<kvh_transport>();
    if (KVH_HAS(table, kvh_transport, info) &&
        instance.calls()->delay() != CallOwner::Delay::kHung) {
      static constexpr support::CallSite kInfo = support::blocking_call("info");
      const support::WatchedCall watched(kInfo, instance.self());
      table->info(instance.self(), detail::string_sink(facts.info_json));
    }
    all.push_back(std::move(facts));
  });
  return all;
}

std::vector<support::FilterSummary> ComponentsOwner::filters() const {
  std::vector<support::FilterSummary> all;
  running_.for_each(KVH_KIND_FILTER,
                    [&](const Part& part) { all.push_back(part.filter->summary()); });
  return all;
}

std::vector<std::string> ComponentsOwner::not_ready_reasons() const {
  if (!is_up_) return {"some transports are not listening yet"};
  return hangs_.not_ready_reasons();
}

Result<std::string> ComponentsOwner::call_service(std::string_view path,
                                                  std::string_view arguments) {
  return host::call_service(running_, path, arguments, base_directory_);
}

void ComponentsOwner::publish_pages() {
  std::vector<ComponentPage> pages;
  std::vector<LoadedComponent> components;
  const auto add_page = [&](const std::string& section, const LoadedComponent& component,
                            const OptionValues& values) {
    pages.push_back(
        {section, component.name, component.plugin_id, component.doc, &component.options, &values});
    components.push_back(component);
  };
  const auto add = [&](const std::string& section, const ComponentInstance& instance) {
    add_page(section, instance.component(), instance.values());
  };
  for (const Part* const part : parts()) add(part->plan.section, *part->instance);
  if (const Part* const part = membership_.strategy()) add(part->plan.section, *part->instance);
  for (const auto* instance : access_.loader().authenticators()) {
    add(kAuthenticatorSection, *instance);
  }
  if (key_provider_) add_page(kEncryptionSection, key_provider_->component, key_provider_->values);
  std::string config = config_as_json(context_.settings, pages);
  const detail::MutexLock lock(mutex_);
  shown_registry_ = registry_;
  shown_components_ = std::move(components);
  shown_config_ = std::move(config);
}

std::string ComponentsOwner::plugins_json() const {
  const detail::MutexLock lock(mutex_);
  PluginRegistry shown = shown_registry_;
  for (const LoadedComponent& component : shown_components_) shown.show_as_running(component);
  return plugins_as_json(shown);
}

std::string ComponentsOwner::config_json() const {
  const detail::MutexLock lock(mutex_);
  return shown_config_;
}

void ComponentsOwner::collect(std::vector<MetricFamily>& out) {
  collect_filter_metrics(filters(), out);
  const uint64_t policy_faults = storage_.policy_faults();
  const std::vector<support::PluginTrouble> troubles = hangs_.troubles();
  std::vector<PluginMetric> plugins;
  const detail::MutexLock lock(mutex_);
  for (const LoadedComponent& one : shown_components_) {
    // Two authenticators may be instances of one component.
    const auto is_same = [&](const PluginMetric& known) {
      return known.plugin_id == one.plugin_id && known.component == one.name;
    };
    if (std::ranges::any_of(plugins, is_same)) continue;
    uint64_t faults = one.kind == KVH_KIND_COMPACTION ? policy_faults : 0;
    for (const support::PluginTrouble& trouble : troubles) {
      if (trouble.plugin == one.plugin_id && trouble.component == one.name)
        faults += trouble.faults;
    }
    plugins.push_back({one.plugin_id, one.plugin_version, one.kind, one.name, faults});
  }
  collect_plugin_metrics(plugins, out);
}

}  // namespace kvhost::host
