// Changes a running node on SIGHUP, `plugin reload` and `compaction use`. Each applies all of its
// changes or none.
//
// Threads:   reload() on the control thread. The ReloadView on any other, which waits for it.
// Lifetime:  borrows its arguments.
// Errors:    they say that nothing was changed, and why.
#pragma once

#include <atomic>
#include <functional>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "node/components_owner.hpp"
#include "node/config_watch.hpp"
#include "node/encryption_owner.hpp"

namespace kvhost::host {

class Reloader final : public ReloadView, public MetricsSource {
 public:
  // `after_commit` runs when the new parts are in force, before they are published.
  Reloader(NodeContext& context, StorageOwner& storage, MembershipOwner& membership,
           EncryptionOwner& encryption, AccessOwner& access, ComponentsOwner& components,
           std::function<void()> after_commit)
      : context_(context),
        storage_(storage),
        membership_(membership),
        encryption_(encryption),
        access_(access),
        components_(components),
        after_commit_(std::move(after_commit)) {}

  // Reads the configuration and the plugin files again. The log and the result name the changes
  // that need a restart.
  Result<std::string> reload();
  // Call it regularly.
  void look() { file_.look(context_.services.executor()); }

  void collect(std::vector<MetricFamily>& out) override;
  void add_findings(NodeFindings& findings) const override;
  Status use_compaction(std::string_view name, std::string_view options) override;
  bool is_policy_configured() override;
  Result<std::string> reload_plugins(std::string_view name) override;

 private:
  NodeSettings plan_reload(const NodeSettings& fresh, PartChanges& changes,
                           Diagnostics& diagnostics);
  std::unique_ptr<SecurityState> load_security(const NodeSettings& settings, PartChanges& changes,
                                               Diagnostics& diagnostics);
  NodeKeys load_keys(const NodeSettings& settings, PartChanges& changes, Diagnostics& diagnostics);
  void commit(PartChanges& changes);
  bool can_change_retention(const NodeSettings& fresh) const;
  Result<std::string> replace_changed_plugins(const std::string& name);
  Status switch_compaction(const std::string& name, const std::string& options);

  NodeContext& context_;
  StorageOwner& storage_;
  MembershipOwner& membership_;
  EncryptionOwner& encryption_;
  AccessOwner& access_;
  ComponentsOwner& components_;
  const std::function<void()> after_commit_;
  NodeSettings& settings_ = context_.settings;
  ComponentLog& node_log_ = context_.node_log;
  PluginRegistry& registry_ = components_.registry();
  ConfigWatch file_{context_.request.file};
  std::atomic<bool> has_last_failed_{false};
  mutable detail::Mutex mutex_;
  std::vector<std::string> pending_restart_ KVHOST_GUARDED_BY(mutex_);
};

}  // namespace kvhost::host
