// Owns a node's place in its cluster: the members, the clock, the replication strategy with its
// adapter, the change of strategy, and the disk monitor. A standalone node has no strategy.
//
// States:    created, open, joined, up, stopped, released. A failed start goes straight to stopped.
// Threads:   the control thread, unless a function says otherwise.
// Lifetime:  borrows the context and the storage. Stop it before the engine is closed, and release
//            it between that and the engine's destruction.
// Errors:    those of the strategy and of the disk monitor.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "adapters/replication_adapter.hpp"
#include "kvhost/datadir/strategy_change.hpp"
#include "kvhost/detail/mutex.hpp"
#include "kvhost/healing/live_monitor.hpp"
#include "node/storage_owner.hpp"

namespace kvhost::host {

// What the membership asks about the other components.
struct MembershipHooks {
  std::function<bool()> component_hangs;
  std::function<Result<NextStrategy>()> read_next_strategy;
};

class MembershipOwner final : public MembershipView, private MetricsSource {
 public:
  // `storage` need not be constructed yet. `configured_strategy` is as in NodeParts.
  MembershipOwner(NodeContext& context, StorageOwner& storage,
                  std::optional<std::string> configured_strategy);

  // Takes a strategy that is created but not started.
  void adopt(std::unique_ptr<Part> strategy);
  // Starts the strategy, which does not contact its peers yet.
  Status open(MembershipHooks hooks, RejoinStart rejoin);
  // Lets the strategy replay its log and connect. Requires an attached store.
  Status join();
  // Call it when all components run.
  void mark_up();
  // Call it several times a second. It advances a change of strategy.
  void look();
  // Ends the decisions of the disk monitor. Call it before stop().
  void stop_healing();
  // Stops the strategy, and closes its journals.
  void stop(Deadline deadline);
  // Call it after the engine has closed without an error.
  Status finish_change();
  void release();

  StrategyChoice choice() const;
  // The engine's clock, and the limit of its table format.
  engine::Environment engine_environment();
  // Both are null on a standalone node.
  Part* strategy() const { return strategy_.get(); }
  ReplicationAdapter* ordering() const { return ordering_.get(); }
  // Records what the configuration file said when it was last read.
  void note_bootstrap(const NodeSettings& file);
  void note_configured_strategy(std::optional<std::string> if_other);

  // Whether the node stops in order to start with another strategy, and whether it does so alone.
  bool restarts() const { return change_->restarts(); }
  bool restarts_unsealed() const { return state_ == State::kUp && change_->restarts_unsealed(); }

  // Any thread, until release().
  Members& members() { return members_; }
  DiskMonitor& monitor() const { return monitor_->monitor(); }
  bool leads() const;
  void add_log_syncs(engine::DurationHistogram& total) const;
  // These two are for the node's watch. The skew is the system clock minus the store's time.
  void supervise_strategy();
  int64_t measure_clock_skew_ms();
  int64_t max_clock_leap_ms() const { return clock_.max_leap_ms(); }

  void add_findings(NodeFindings& findings) const override;
  std::optional<std::string> replica_obstacle() const override;
  support::DiskHealth disk_health() const override { return monitor().health(); }
  std::optional<DiskObstacle> disk_obstacle() const override { return monitor().obstacle(); }
  bool is_expelled() const override {
    return is_expelled_.load(std::memory_order_relaxed) || monitor().is_withdrawn();
  }
  bool is_level_settled(int64_t since_ms) const override {
    return members_.is_level_settled(since_ms);
  }
  std::map<std::string, std::string> member_endpoints() const override {
    return members_.endpoints();
  }
  Status accept_clock() override;
  Result<std::string> change_strategy(std::string_view arguments) override;

 private:
  enum class State : uint8_t { kCreated, kOpen, kJoined, kUp, kStopped, kReleased };

  Status start_strategy();
  Status open_monitor(std::function<bool()> component_hangs, RejoinStart rejoin);
  void stop_strategy(Deadline deadline);
  std::optional<RunningStrategy> running_strategy() const;
  std::optional<std::string> configured_strategy() const;
  void collect(std::vector<MetricFamily>& out) override;

  NodeContext& context_;
  StorageOwner& storage_;
  State state_ = State::kCreated;
  bool was_up_ = false;  // when it stopped

  GuardedClock clock_;
  Members members_;
  std::unique_ptr<Part> strategy_;
  std::unique_ptr<ReplicationAdapter> ordering_;
  std::unique_ptr<StrategyChange> change_;
  std::unique_ptr<LiveMonitor> monitor_;

  std::atomic<int64_t> clock_skew_ms_{0};
  std::atomic<bool> is_expelled_{false};
  // The configuration file would let this node form a new cluster if it lost its data.
  std::atomic<bool> may_bootstrap_{false};
  mutable detail::Mutex mutex_;
  std::optional<std::string> configured_strategy_ KVHOST_GUARDED_BY(mutex_);
};

}  // namespace kvhost::host
