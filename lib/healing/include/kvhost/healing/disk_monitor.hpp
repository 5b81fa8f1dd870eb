// Watches a node's disk, and in a cluster those of the other members. It connects the mechanisms:
//
// - A rolled-back member is refused: pulse.hpp, witness.hpp, report_board.hpp, short_log.hpp.
// - A member that cannot use its data replaces itself: rejoin_desk.hpp, rejoiner.hpp.
// - A corrupt table is rebuilt by the strategy: table_checks.hpp, rebuilder.hpp.
// - The replicas are compared: comparisons.hpp, replica_checks.hpp, digest_worker.hpp.
// - A node whose log hangs is not ready, and gives up the leadership: this class.
//
// arbiter.hpp decides which of these steps may be taken.
//
// Threads:   it has none. Each of its four steps runs on one thread, and look() never waits for the
//            disk. open() and close() run while no step does, and the rest on any thread.
// Lifetime:  open it before the strategy is attached, and call look() only while it is attached.
//            Call close() before the engine is closed.
// Errors:    open() fails if the pulse cannot be read.
#pragma once

#include <atomic>
#include <chrono>
#include <memory>
#include <optional>
#include <string>

#include "kvhost/detail/mutex.hpp"
#include "kvhost/healing/digest_worker.hpp"
#include "kvhost/healing/handover.hpp"
#include "kvhost/healing/pulse.hpp"
#include "kvhost/healing/rebuilder.hpp"
#include "kvhost/healing/rejoin_desk.hpp"
#include "kvhost/healing/rejoiner.hpp"
#include "kvhost/healing/replica_checks.hpp"
#include "kvhost/healing/short_log.hpp"
#include "kvhost/healing/table_checks.hpp"
#include "replica/replica_monitor.hpp"
#include "request/node_facts.hpp"

namespace kvhost::host {

class DiskMonitor final : public ReplicaMonitor {
 public:
  struct Parts {
    engine::FileSystem& files;
    MonitoredNode& node;
    Ordering* strategy;  // null on a standalone node, and if the strategy has no peers
    engine::Logger& log;
  };
  struct Settings {
    std::string data_dir;  // never the scratch directory
    std::string node_id;
    std::chrono::milliseconds check_interval{};
    bool is_lossy = false;
    std::string replacement_obstacle;  // as in Rejoiner::Parts
  };
  static Result<std::unique_ptr<DiskMonitor>> open(Parts parts, Settings settings,
                                                   RejoinStart start);
  void close();

  // The steps. read_some() returns whether more remains to be read.
  static constexpr std::chrono::milliseconds kLookInterval{500};
  static constexpr std::chrono::milliseconds kBeatInterval{250};
  void look();
  void look_at_files(bool is_disk_low);
  void beat();
  bool read_some();

  support::DiskHealth health() const;
  std::optional<DiskObstacle> obstacle() const;
  RejoinEnd end() const { return rejoiner_.end(); }

  boost::json::value report() const override;
  Status take_report(std::string_view id, const boost::json::value* report, Sender sender) override;
  uint64_t conditions() const override;
  bool log_lost(std::string_view cause) override;
  void log_opened(uint64_t last_index) override;
  bool may_rebuild_from(std::string_view id) const override { return rebuilder_.may_copy_from(id); }
  Status admit_install(uint64_t index, uint64_t bytes) override {
    return rebuilder_.admit(index, bytes);
  }
  void note_removal(const std::string& id) override;
  void compare(uint64_t index, uint64_t now_ms, Result<engine::DigestScan> scan) override;
  void compare(uint64_t index, uint64_t now_ms, DigestSlices slices);
  void installed() override;
  bool is_withdrawn() const override { return is_withdrawn_.load(std::memory_order_relaxed); }
  bool may_lead() const override;

 private:
  DiskMonitor(Parts parts, Settings settings, RejoinStart start);
  bool has_level() const;
  bool does_log_hang() const;
  void look_at_cluster(Ordering& strategy, bool is_due);
  void look_as_leader(const support::ClusterView& view, const PeerReports& peers);
  void look_at_hang(Ordering& strategy, const ClusterHealth& cluster, const Arbiter& arbiter);
  // Returns what the withdrawal waits for.
  std::string look_at_withdrawal(Ordering& strategy, const Arbiter& arbiter);
  void publish(const ClusterHealth& cluster, std::string withdrawal_obstacle);
  void update_withdrawn() { is_withdrawn_ = rejoiner_.asks() || board_.rejects_all(); }

  const Parts with_;
  const Settings settings_;
  mutable ReportBoard board_{settings_.node_id, with_.node.random_id()};
  Rejoiner rejoiner_;
  TableChecks tables_{with_.files, settings_.data_dir, with_.node, with_.log};
  Rebuilder rebuilder_{board_, with_.node, with_.log};
  ShortLog short_log_{board_, with_.node, with_.log};
  std::unique_ptr<Pulse> pulse_;
  std::unique_ptr<DigestWorker> digests_;
  std::unique_ptr<RejoinDesk> desk_;

  // Only look() uses these.
  CheckSchedule schedule_;
  std::optional<ReplicaChecks> checks_;
  Handover handover_;
  bool has_followed_during_hang_ = false;
  int hanging_looks_ = 0;

  std::atomic<bool> is_withdrawn_{false};
  // The strategy has the duties of ABI 1.5.
  std::atomic<bool> is_log_opened_{false};
  std::atomic<bool> do_all_hang_{false};
  mutable detail::Mutex mutex_;
  support::DiskHealth found_ KVHOST_GUARDED_BY(mutex_);
};

}  // namespace kvhost::host
