// Owns a node's plugins: the registry, the plan, the parts that run, the watch for their hangs, and
// the pages that describe them. It also creates the strategy, which it hands to the membership.
//
// States:    planned, created, serving, stopped, released. A failed start goes straight to stopped.
// Threads:   the control thread, except for the ComponentsView and hangs().
// Lifetime:  borrows its arguments. Release it last, because the engine may call its policy until
//            the engine is destroyed.
// Errors:    as in part.hpp.
#pragma once

#include <atomic>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "kvhost/detail/mutex.hpp"
#include "metrics/owner_metrics.hpp"
#include "node/access_owner.hpp"
#include "node/hang_watch.hpp"
#include "node/membership_owner.hpp"
#include "node/part_changes.hpp"
#include "node/storage_owner.hpp"

namespace kvhost::host {

struct ListeningAddress {
  std::string component;
  std::string address;
};

class ComponentsOwner final : public ComponentsView, private MetricsSource {
 public:
  // Takes the plan and the registry out of `parts`.
  ComponentsOwner(NodeContext& context, NodeParts& parts, StorageOwner& storage,
                  MembershipOwner& membership, AccessOwner& access);

  // Creates every component, and starts none. With `may_be_other_user`, a missing right is only a
  // warning.
  Status create(Diagnostics& diagnostics, bool may_be_other_user = false);
  // The same for a node that will run. It also checks the ports, and logs the warnings.
  Status prepare();
  Status start_policy();
  // Starts the filters, transports, exporters and services. Requires a store that serves.
  Status serve();
  // Lets the node become ready.
  void mark_up();
  // Call it regularly. It passes the leadership on to the services, and retires old parts.
  void look();
  // Drains the parts and the store, and stops all parts but the policy.
  void stop(Deadline deadline);
  void release(Deadline deadline);

  // Reads the directories in the plugin path of `settings`.
  void scan_plugins(const NodeSettings& settings);
  // Does the same, and returns an empty set of changes.
  PartChanges begin_changes(const NodeSettings& settings);
  // Puts prepared changes in force.
  void commit(PartChanges& changes);
  // Shows the current registry, parts and settings to other threads.
  void publish_pages();

  PluginRegistry& registry() { return registry_; }
  const RunningParts& running() const { return running_; }
  // Null if the configuration names none.
  Part* policy() const;
  std::vector<ListeningAddress> addresses() const;
  bool hangs() const { return !hangs_.not_ready_reasons().empty(); }
  void check_limited_users(Diagnostics& diagnostics) const;
  // Logs those warnings, and returns them with a line break before each.
  std::string warn_about_limited_users();

  std::vector<TransportFacts> transports() const override;
  std::vector<support::FilterSummary> filters() const override;
  std::vector<std::string> not_ready_reasons() const override;
  std::vector<support::PluginTrouble> plugin_troubles() const override { return hangs_.troubles(); }
  std::optional<std::string> liveness_failure() const override { return hangs_.liveness_failure(); }
  std::string plugins_json() const override;
  std::string config_json() const override;
  Result<std::string> call_service(std::string_view path, std::string_view arguments) override;

 private:
  enum class State : uint8_t { kPlanned, kCreated, kServing, kStopped, kReleased };

  Status start_parts(std::string_view kind);
  void chain_filters();
  // The parts that run, and then those that have not started yet.
  std::vector<Part*> parts() const;
  // With the addresses that their options name.
  std::vector<TransportFacts> configured_transports() const;
  void collect(std::vector<MetricFamily>& out) override;

  NodeContext& context_;
  StorageOwner& storage_;
  MembershipOwner& membership_;
  AccessOwner& access_;
  const std::string base_directory_;
  State state_ = State::kPlanned;
  // The first transports serve a moment before this is set.
  std::atomic<bool> is_up_{false};

  const NodePlan plan_;
  PluginRegistry registry_;
  // Only for the pages: a provider has an instance only while it loads its keys.
  std::optional<PlannedComponent> key_provider_;
  HangWatch hangs_;
  PartFactory factory_;
  std::vector<std::unique_ptr<Part>> unstarted_;
  RunningParts running_;

  mutable detail::Mutex mutex_;
  PluginRegistry shown_registry_ KVHOST_GUARDED_BY(mutex_);
  std::vector<LoadedComponent> shown_components_ KVHOST_GUARDED_BY(mutex_);
  std::string shown_config_ KVHOST_GUARDED_BY(mutex_);
};

}  // namespace kvhost::host
