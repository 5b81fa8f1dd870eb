// Watches a node's disk, and in a cluster those of the other members. It connects the mechanisms:
//
// - A rolled-back member is refused: pulse.hpp, witness.hpp, report_board.hpp.
// - A member that cannot use its data replaces itself: rejoin_desk.hpp, rejoiner.hpp.
// - A corrupt table is rebuilt by the strategy: table_checks.hpp.
// - The replicas are compared: comparisons.hpp, replica_checks.hpp, digest_worker.hpp.
// - A node whose log hangs is not ready, and gives up the leadership: this class.
//
// Threads:   its own, twice a second, which never waits for the disk. look_at_files() on one that
//            may. open(), start() and stop() on the control thread, and the rest on any.
// Lifetime:  open it before the strategy is attached, and start it afterwards. Call stop() before
//            the strategy stops, and release() between that and closing the engine.
// Errors:    open() fails if the pulse cannot be read.
#pragma once

#include <atomic>
#include <chrono>
#include <condition_variable>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <thread>

#include "kvhost/datadir/saved_section.hpp"
#include "kvhost/health/digest_worker.hpp"
#include "kvhost/health/handover.hpp"
#include "kvhost/health/pulse.hpp"
#include "kvhost/health/rejoin_desk.hpp"
#include "kvhost/health/rejoiner.hpp"
#include "kvhost/health/replica_checks.hpp"
#include "kvhost/health/table_checks.hpp"
#include "request/node_view.hpp"
#include "support/checked_mutex.hpp"

namespace kvhost::host {

class DiskMonitor final : public ReplicaMonitor {
 public:
  struct Parts {
    engine::FileSystem& files;
    std::string data_dir;  // never the scratch directory
    std::string node_id;
    engine::Engine& engine;
    // None on a standalone node, and if the strategy has no peers.
    std::optional<RunningStrategy> strategy;
    engine::Logger& log;
    std::chrono::milliseconds check_interval;
    bool is_lossy = false;
    // These two are as in Rejoiner::Parts.
    std::string replacement_obstacle;
    std::function<bool()> stop_node;
    // Whether clients wait for a call into a plugin other than the strategy.
    std::function<bool()> plugin_hangs;
  };
  static Result<std::unique_ptr<DiskMonitor>> open(Parts parts, RejoinStart start);

  void start();
  void look_at_files(bool is_disk_low);
  void stop() { thread_ = {}; }
  void release();

  support::DiskHealth health() const;
  std::optional<DiskObstacle> obstacle() const;
  RejoinEnd end() const { return rejoiner_.end(); }

  boost::json::value report() const override;
  Status take_report(std::string_view id, const boost::json::value* report,
                     bool is_member) override;
  uint64_t conditions() const override;
  bool log_lost(std::string_view cause) override;
  void compare(uint64_t index, uint64_t now_ms, Result<engine::DigestScan> scan) override;
  void installed() override;
  bool is_withdrawn() const override { return is_withdrawn_.load(std::memory_order_relaxed); }
  bool may_lead() const override;

 private:
  DiskMonitor(Parts parts, RejoinStart start);
  bool has_level() const;
  void look();
  void look_at_cluster(const RunningStrategy& strategy, bool is_due);
  void look_at_hang(const RunningStrategy& strategy, const ClusterHealth& cluster);
  void publish(const ClusterHealth& cluster);

  const Parts with_;
  mutable ReportBoard board_{with_.node_id};
  Rejoiner rejoiner_;
  TableChecks tables_{with_.files, with_.data_dir, with_.engine, with_.log};
  std::unique_ptr<Pulse> pulse_;
  std::unique_ptr<DigestWorker> digests_;

  // Only the monitor's thread uses these.
  CheckSchedule schedule_;
  std::optional<ReplicaChecks> checks_;
  std::optional<RejoinDesk> desk_;
  Handover handover_;
  bool has_followed_during_hang_ = false;
  int hanging_looks_ = 0;

  std::atomic<bool> is_withdrawn_{false};
  std::atomic<bool> do_all_hang_{false};
  mutable support::CheckedMutex mutex_;
  support::DiskHealth found_ KVHOST_UNDER(mutex_);
  std::condition_variable_any stopping_;
  std::jthread thread_;
};

}  // namespace kvhost::host
