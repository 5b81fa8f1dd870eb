// Lets the strategy replace this member's corrupt tables when the Arbiter allows that.
//
// The member first claims the turn in its report, and takes it once every peer has had the time to
// object. It keeps the turn while the copy makes progress. After a failure it waits longer each
// time.
//
// Threads:   look() on one; the rest on any. None waits for the disk.
// Lifetime:  borrows its parts.
// Errors:    admit() returns CONFLICT or NO_SPACE.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "diagnosis/disk_health.hpp"
#include "kvhost/engine/logger.hpp"
#include "kvhost/healing/arbiter.hpp"
#include "kvhost/healing/backoff.hpp"
#include "kvhost/healing/report_board.hpp"
#include "request/ordering.hpp"

namespace kvhost::host {

class Rebuilder {
 public:
  Rebuilder(ReportBoard& board, MonitoredNode& node, engine::Logger& log)
      : board_(board), node_(node), log_(log) {}

  // The space for a copy; none while it is not known.
  void set_free_bytes(std::optional<uint64_t> bytes);
  void look(const Arbiter& arbiter, const ClusterHealth& cluster, const ReplicaFacts& facts);

  bool has_turn() const;
  bool may_copy_from(std::string_view id) const;
  // Whether a checkpoint at `index` may be installed, of which `bytes` have yet to be stored. This
  // also binds a strategy that does not ask may_copy_from().
  Status admit(uint64_t index, uint64_t bytes);
  // Whether a checkpoint was recently offered, and why the disk cannot hold it.
  bool is_offered_copy() const;
  std::string copy_obstacle() const;
  // None unless the tables are corrupt.
  std::optional<support::RebuildState> state() const;

 private:
  struct Attempt {
    uint64_t installs_before = 0;
    uint64_t bytes_written = 0;
    int64_t moved_ms = 0;
  };
  // What the other threads see.
  struct Permit {
    std::optional<support::RebuildState> state;
    std::vector<std::string> sources;
    std::string difference;
    uint64_t commit_index = 0;
  };
  support::RebuildState advance(const Arbiter& arbiter, const ClusterHealth& cluster,
                                const ReplicaFacts& facts);
  bool has_failed(Attempt& attempt, const ReplicaFacts& facts, uint64_t bytes) const;

  ReportBoard& board_;
  MonitoredNode& node_;
  engine::Logger& log_;
  std::optional<int64_t> claimed_ms_;
  std::optional<Attempt> attempt_;
  Backoff backoff_{2'000, 300'000};
  mutable detail::Mutex mutex_;
  std::optional<uint64_t> free_bytes_ KVHOST_GUARDED_BY(mutex_);
  uint64_t offered_bytes_ KVHOST_GUARDED_BY(mutex_) = 0;
  int64_t offered_ms_ KVHOST_GUARDED_BY(mutex_) = 0;
  Permit permit_ KVHOST_GUARDED_BY(mutex_);
};

}  // namespace kvhost::host
