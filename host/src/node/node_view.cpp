// What a running node shows and does for administrators.
#include <algorithm>

#include "config/node_schema.hpp"
#include "diagnosis/cluster_findings.hpp"
#include "kvhost/abi/transport.h"
#include "kvhost/detail/boundary.hpp"
#include "kvhost/version.h"
#include "node/backup_stamp.hpp"
#include "node/node.hpp"
#include "node/service_commands.hpp"
#include "plugin/plugin_report.hpp"
#include "request/pending_call.hpp"
#include "support/watched_call.hpp"

namespace kvhost::host {

std::string Node::host_version() const { return KVHOST_VERSION; }

std::vector<ListeningAddress> Node::addresses() const {
  std::vector<ListeningAddress> all;
  running_.for_each({}, [&](const Part& part) {
    for (auto& address : part.addresses())
      all.push_back({part.instance->name(), std::move(address)});
  });
  return all;
}

std::vector<std::string> Node::not_ready_reasons() const {
  if (!is_up_) return {"some transports are not listening yet"};
  if (auto hangs = hangs_.not_ready_reasons(); !hangs.empty()) return hangs;
  if (ordering_ == nullptr) return {};
  const StateMachine& state = ordering_->state_machine();
  if (const Status failure = state.failure(); !failure) {
    return {"writes are refused: " + failure.message()};
  }
  if (const Status refusal = state.install_refusal(); !refusal) return {refusal.message()};
  if (const Status sealed = state.seal().refusal(); !sealed) return {sealed.message()};
  if (state.is_installing()) return {"this node is copying a checkpoint from another member"};
  std::unique_lock lock(pages_mutex_);
  const std::optional<std::string> configured = configured_strategy_;
  lock.unlock();
  if (!configured || !support::is_leaderless(ordering_->view())) return {};
  const support::Finding cause =
      support::other_strategy_finding(ordering_->name(), *configured, false);
  return {cause.found + "; " + cause.remedy};
}

NodeFindings Node::findings() const {
  NodeFindings found{found_.clock_skew_ms, clock_.max_leap_ms(), members_.level(),
                     members_.with_other_limits(), log_.dropped_lines()};
  found.has_last_reload_failed = found_.has_last_reload_failed;
  found.may_bootstrap = found_.may_bootstrap;
  found.disk_free_bytes = found_.disk_free_bytes;
  found.disk_size_bytes = found_.disk_size_bytes;
  found.last_backup_ms = found_.last_backup_ms;
  if (change_ != nullptr) found.strategy_changes = change_->seal().completed_changes;
  security_.add_findings(found);
  const std::lock_guard lock(pages_mutex_);
  found.configured_strategy = configured_strategy_;
  return found;
}

Status Node::note_backup() {
  KVHOST_TRY(stamp_backup(backup_dir_));
  found_.last_backup_ms = last_backup_ms(backup_dir_);
  return {};
}

// `kvctl backup create --from` replaces the stamp without contacting the node. The control thread
// must not wait for backup_dir, which may be on a network.
void Node::reread_backup_stamp() {
  constexpr uint64_t kIntervalNs = 1'000'000'000;
  if (backup_dir_.empty() || monotonic_ns() < next_stamp_read_ns_) return;
  next_stamp_read_ns_ = UINT64_MAX;
  const Status posted = services_.executor().post(KVH_LANE_BACKGROUND, [this] {
    uint64_t known = found_.last_backup_ms;
    const uint64_t stamped = last_backup_ms(backup_dir_);
    if (stamped != 0) found_.last_backup_ms.compare_exchange_strong(known, stamped);
    next_stamp_read_ns_ = monotonic_ns() + kIntervalNs;
  });
  if (!posted) next_stamp_read_ns_ = 0;
}

Status Node::accept_clock() {
  if (members_.has_others()) {
    return {StatusCode::NOT_SUPPORTED,
            "this command does not apply to a cluster, whose clock follows the majority of its "
            "members; correct the members' system clocks instead"};
  }
  if (engine_->now_ms() >
      engine::system_clock().wall_ms() + static_cast<uint64_t>(clock_.max_leap_ms())) {
    return {StatusCode::CONFLICT,
            "the store's clock is ahead of the system clock and cannot be set back while the node "
            "runs; see `kvctl help clock rewind`"};
  }
  clock_.accept();
  engine_->advance_time(clock_.wall_ms());
  found_.clock_skew_ms = 0;
  node_log_.info("the store's clock was set to the system clock by `kvctl clock accept`");
  return {};
}

std::vector<TransportFacts> Node::transports() const {
  std::vector<TransportFacts> all;
  running_.for_each(KVH_KIND_TRANSPORT, [&](const Part& transport) {
    const auto& instance = *transport.instance;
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

std::vector<support::FilterSummary> Node::filters() const {
  std::vector<support::FilterSummary> all;
  running_.for_each(KVH_KIND_FILTER,
                    [&](const Part& part) { all.push_back(part.filter->summary()); });
  return all;
}

void Node::publish_pages() {
  std::vector<ComponentPage> pages;
  std::vector<PluginMetric> metrics;
  std::vector<LoadedComponent> components;
  const auto add = [&](const std::string& section, const ComponentInstance& instance) {
    const auto& component = instance.component();
    pages.push_back({section, component.name, component.plugin_id, component.doc,
                     &component.options, &instance.values()});
    components.push_back(component);
    // Two authenticators may be instances of one component.
    if (std::ranges::any_of(metrics, [&](const PluginMetric& known) {
          return known.plugin_id == component.plugin_id && known.component == component.name;
        })) {
      return;
    }
    metrics.push_back(
        {component.plugin_id, component.plugin_version, component.kind, component.name, 0});
  };
  for (const Part* part : running_.of_kind({})) add(part->plan.section, *part->instance);
  for (const auto& part : unstarted_) add(part->plan.section, *part->instance);
  if (replication_ != nullptr) add(replication_->plan.section, *replication_->instance);
  for (const auto* instance : security_loader_.authenticators())
    add(kAuthenticatorSection, *instance);
  std::string config = config_as_json(settings_, pages);
  const std::lock_guard lock(pages_mutex_);
  shown_registry_ = registry_;
  shown_components_ = std::move(components);
  config_json_ = std::move(config);
  plugin_metrics_ = std::move(metrics);
}

std::string Node::plugins_json() const {
  const std::lock_guard lock(pages_mutex_);
  PluginRegistry registry = shown_registry_;
  for (const LoadedComponent& component : shown_components_) registry.show_as_running(component);
  return plugins_as_json(registry);
}

std::string Node::config_json() const {
  const std::lock_guard lock(pages_mutex_);
  return config_json_;
}

Result<std::string> Node::call_service(std::string_view path, std::string_view arguments) {
  return host::call_service(running_, path, arguments, base_directory_);
}

}  // namespace kvhost::host
