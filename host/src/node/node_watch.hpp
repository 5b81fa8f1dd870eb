// Looks after what no request would notice: a wrong clock, a replication log whose directory has
// disappeared, a removal from the cluster, the members' feature levels and limits, full disks,
// and expired logins. It also samples the rates for the console's charts.
//
// Threads:   its own, five times a second; the accessors on any.
// Lifetime:  borrows its parts, and must be destroyed before the strategy stops.
#pragma once

#include <atomic>
#include <functional>
#include <list>
#include <string>
#include <thread>

#include "adapters/replication_adapter.hpp"
#include "entry/store_facade.hpp"
#include "kvhost/engine/path_watch.hpp"
#include "kvhost/healing/disk_monitor.hpp"
#include "logging/log.hpp"
#include "node/full_disks.hpp"
#include "replica/members.hpp"

namespace kvhost::host {

// What the watch has found. It outlives the watch, because requests and scrapes read it.
struct WatchFindings {
  // This machine's clock minus the store's time.
  std::atomic<int64_t> clock_skew_ms{0};
  // The cluster has removed or rejected this node.
  std::atomic<bool> is_expelled{false};
  std::atomic<bool> has_last_reload_failed{false};
  // The configuration file would let this node form a new cluster if it lost its data.
  std::atomic<bool> may_bootstrap{false};
  // Of the file system that holds the data directory, without the space that is kept for deletes.
  std::atomic<uint64_t> disk_free_bytes{0};
  std::atomic<uint64_t> disk_size_bytes{0};
  std::atomic<uint64_t> last_backup_ms{0};
};

class NodeWatch {
 public:
  struct Parts {
    engine::Engine& engine;
    GuardedClock& clock;
    Members& members;
    ReplicationAdapter* ordering;  // null on a standalone node
    std::string data_dir;
    ComponentLog& log;
    WatchFindings& findings;
    StoreFacade& store;
    DiskMonitor& monitor;
    std::function<void()> after_look;
    uint64_t reserve_bytes = 0;  // of the engine
  };

  explicit NodeWatch(Parts parts);
  NodeWatch(const NodeWatch&) = delete;
  NodeWatch& operator=(const NodeWatch&) = delete;

 private:
  void look();
  void check_clock();
  void check_disk();
  void check_strategy(ReplicationAdapter& ordering);
  void check_log_directories(ReplicationAdapter& ordering);
  void check_members(ReplicationAdapter& ordering, bool is_leader);

  const Parts with_;
  FullDisks full_disks_{with_.members, with_.store, with_.log};
  std::list<engine::PathWatch> paths_;
  bool knows_time_ = false;
  bool has_refused_checkpoint_ = false;
  bool is_skewed_ = false;
  bool may_have_seed_marker_ = true;
  std::string with_other_limits_;
  std::jthread thread_;
};

}  // namespace kvhost::host
