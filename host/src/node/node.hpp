// A running node: configuration → plugins → engine → store → compaction, replication, transports,
// exporters, services; and back down in order.
//
// Start:     every component is created before the data is opened, so that a wrong option costs
//            nothing; then engine, store, replication, filters, transports, exporters, services.
// Stop:      transports stop taking work, what was taken ends, then everything in reverse.
// Threads:   the control thread, but for the NodeView part, which any thread may call.
// Lifetime:  the destructor stops what runs.
// Errors:    their exit codes are the status table's; a component that refuses to be created is
//            CONFIG_ERROR.
#pragma once

#include <atomic>
#include <memory>
#include <mutex>
#include <string>
#include <vector>

#include "adapters/replication_adapter.hpp"
#include "entry/store_facade.hpp"
#include "kvhost/datadir/data_directory.hpp"
#include "kvhost/datadir/strategy_change.hpp"
#include "kvhost/engine/change_history.hpp"
#include "kvhost/engine/engine.hpp"
#include "kvhost/healing/live_monitor.hpp"
#include "logging/log.hpp"
#include "metrics/disk_metrics.hpp"
#include "metrics/engine_metrics.hpp"
#include "metrics/node_metrics.hpp"
#include "metrics/replication_metrics.hpp"
#include "node/control_queue.hpp"
#include "node/hang_watch.hpp"
#include "node/node_plan.hpp"
#include "node/node_watch.hpp"
#include "node/part_changes.hpp"
#include "node/security_loader.hpp"
#include "request/node_view.hpp"
#include "services/host_services.hpp"
#include "services/journal_service.hpp"

namespace kvhost::host {

struct ListeningAddress {
  std::string component;
  std::string address;
};

class Node final : public NodeView {
 public:
  using TimePoint = ComponentInstance::TimePoint;

  static Result<std::unique_ptr<Node>> start(NodeParts parts, Log& log, ControlQueue& control);
  // Creates every component and lets it go again: what only a component can say of its options.
  // Nothing is opened. `diagnostics` must hold no error, and receives the warnings.
  // `traits`, if given, receives those of the strategy, and shows that the node itself asks.
  static Status check(NodeParts parts, Log& log, Diagnostics& diagnostics,
                      uint64_t* traits = nullptr);
  ~Node() override;
  Node(const Node&) = delete;
  Node& operator=(const Node&) = delete;

  std::vector<ListeningAddress> addresses() const;
  std::chrono::nanoseconds drain_timeout() const { return settings_.drain_timeout; }

  // Reads the configuration and the plugin files again, and applies all changes or none. The log
  // and the result name the changes that need a restart.
  Result<std::string> reload();
  // Drains at most until `deadline`, then stops and closes everything. Safe to repeat.
  Status shut_down(TimePoint deadline);
  // Whether the node stops in order to start again with another strategy.
  bool restarts() const { return change_->restarts(); }
  // Whether it stops because of its disk.
  RejoinEnd rejoin_end() const { return monitor_->monitor().end(); }

  std::string node_id() const override { return node_id_; }
  std::string host_version() const override;
  std::vector<TransportFacts> transports() const override;
  std::vector<support::FilterSummary> filters() const override;
  std::vector<std::string> not_ready_reasons() const override;
  std::vector<support::PluginTrouble> plugin_troubles() const override { return hangs_.troubles(); }
  std::optional<std::string> liveness_failure() const override { return hangs_.liveness_failure(); }
  Result<std::string> forwarded_client(kvh_net_connection* connection,
                                       std::string_view forwarded_for) override {
    return net::NetService::forwarded_client(connection, forwarded_for);
  }
  void disconnect(kvh_net_connection* connection) override {
    net::NetService::disconnect(connection);
  }
  std::string plugins_json() const override;
  std::string config_json() const override;
  Status use_compaction(std::string_view name, std::string_view options) override;
  bool is_policy_configured() override;
  Result<std::string> reload_plugins(std::string_view name) override;
  Result<std::string> call_service(std::string_view path, std::string_view arguments) override;
  Result<UsersEdit> edit_users(std::string_view record, std::string_view arguments) const override {
    return security_.edit_users(record, arguments);
  }
  Result<std::string> change_strategy(std::string_view arguments) override;
  NodeFindings findings() const override;
  support::DiskHealth disk_health() const override { return monitor_->monitor().health(); }
  std::optional<DiskObstacle> disk_obstacle() const override { return monitor_->monitor().obstacle(); }
  bool is_expelled() const override {
    return found_.is_expelled.load(std::memory_order_relaxed) || monitor_->monitor().is_withdrawn();
  }
  Status accept_clock() override;
  Status note_backup() override;
  bool is_level_settled(int64_t since_ms) const override {
    return members_.is_level_settled(since_ms);
  }
  bool flush_log() override { return log_.flush(); }
  std::map<std::string, std::string> member_endpoints() const override {
    return members_.endpoints();
  }
  std::shared_ptr<support::ReplyAccount> reply_account(kvh_net_connection* connection) override {
    return net::NetService::reply_account(connection);
  }

 private:
  Node(NodeParts parts, Log& log, ControlQueue& control);

  Status run_up();
  Status create_parts(NodePlan plan, Diagnostics& diagnostics, bool may_be_other_user = false);
  Status start_security();
  StrategyChoice strategy_choice() const;
  // With the addresses that their options name.
  std::vector<TransportFacts> configured_transports() const;
  Status open_engine();
  std::optional<RunningStrategy> running_strategy() const;
  // Returns false if the node is stopping already.
  bool request_stop();
  void attach_change();
  Status open_monitor();
  Result<NextStrategy> read_next_strategy();
  Status start_replication();
  Status start_parts(std::string_view kind);
  // Puts the running filters in force.
  void chain_filters();
  // Logs the warnings, and returns them with a line break before each.
  std::string warn_about_limited_users();
  void publish_pages();
  // Five times a second: passes the leadership on to the services, and retires old parts.
  void look_after_parts();
  void reread_backup_stamp();

  void rescan_plugins();
  void note_bootstrap(const NodeSettings& settings);
  NodeSettings plan_reload(const NodeSettings& fresh, PartChanges& changes,
                           Diagnostics& diagnostics);
  std::unique_ptr<SecurityState> load_security(const NodeSettings& settings, PartChanges& changes,
                                               Diagnostics& diagnostics);
  void commit(PartChanges& changes);
  Result<std::string> replace_changed_plugins(const std::string& name);
  Status switch_compaction(const std::string& name, const std::string& options);

  Log& log_;
  ControlQueue& control_;
  ComponentLog node_log_;
  ComponentLog engine_log_;
  const ConfigRequest request_;
  NodeSettings settings_;
  const std::string node_id_;
  const std::string backup_dir_;
  std::atomic<uint64_t> next_stamp_read_ns_{0};
  const std::string base_directory_;
  RejoinStart rejoin_;  // until open_monitor()
  NodePlan plan_;
  PluginRegistry registry_;

  GuardedClock clock_;
  Members members_;
  WatchFindings found_;
  uint64_t reserve_bytes_ = 0;
  const std::shared_ptr<support::RequestMemory> request_memory_;
  HostServices services_;
  HangWatch hangs_{settings_.sections.at("node").duration("hang_timeout")};
  engine::SharedHistogram journal_syncs_;
  JournalService journals_;
  ComponentLog security_log_;
  NodeSecurity security_{security_log_, services_.net(), members_};
  SecurityLoader security_loader_{security_log_, services_, security_};
  std::unique_ptr<SecurityState> first_security_;  // until start_security()
  engine::ChangeHistory history_;
  StoreFacade facade_;
  PartFactory factory_;
  std::unique_ptr<Part> replication_;
  std::vector<std::unique_ptr<Part>> unstarted_;
  RunningParts running_;
  const CompactionPolicy* engine_policy_ = nullptr;
  std::atomic<bool> is_look_posted_{false};
  DataDirectory data_{
      {engine::posix_file_system(), settings_.data_dir, node_id_, members_, node_log_}};
  std::unique_ptr<engine::Engine> engine_;
  bool is_attached_ = false;
  std::unique_ptr<ReplicationAdapter> ordering_;
  std::unique_ptr<StrategyChange> change_;
  std::unique_ptr<LiveMonitor> monitor_;
  std::unique_ptr<EngineMetrics> engine_metrics_;
  std::unique_ptr<NodeMetrics> node_metrics_;
  std::unique_ptr<DiskMetrics> disk_metrics_;
  std::unique_ptr<ReplicationMetrics> replication_metrics_;
  std::unique_ptr<NodeWatch> watch_;
  // Every part runs. The first transports serve a moment earlier.
  std::atomic<bool> is_up_{false};
  bool is_down_ = false;

  // What other threads are shown.
  mutable std::mutex pages_mutex_;
  PluginRegistry shown_registry_;
  std::vector<LoadedComponent> shown_components_;
  std::optional<std::string> configured_strategy_;  // if it is not the running one
  std::string config_json_;
  std::vector<PluginMetric> plugin_metrics_;
  // Faults that the engine had counted when the policy at work came: those of others.
  uint64_t earlier_policy_faults_ = 0;
};

}  // namespace kvhost::host
