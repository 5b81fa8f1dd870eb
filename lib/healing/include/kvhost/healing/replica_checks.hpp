// Runs the scheduled checks of a member: comparisons where they are possible, and otherwise scrubs.
//
// Threads:   one.
// Lifetime:  borrows its parts.
// Errors:    none. A comparison that cannot be proposed is proposed again.
#pragma once

#include <string>
#include <vector>

#include "kvhost/engine/logger.hpp"
#include "kvhost/healing/comparisons.hpp"
#include "kvhost/healing/monitored_node.hpp"
#include "kvhost/healing/report_board.hpp"
#include "request/ordering.hpp"

namespace kvhost::host {

class ReplicaChecks {
 public:
  ReplicaChecks(Ordering& ordering, MonitoredNode& node, ReportBoard& board, engine::Logger& log,
                uint64_t interval_ms)
      : ordering_(ordering), node_(node), board_(board), log_(log), starter_(interval_ms) {}

  // Whether all members apply the same batches in the same way, and know the comparison entry.
  bool can_compare(const ClusterHealth& cluster) const;
  // `is_due`: a new interval has begun. `is_view_current` is as in Differences.
  void look(const ClusterHealth& cluster, bool is_due, bool is_view_current);
  std::vector<std::string> differing_members() const { return differences_.members(); }
  bool must_withdraw() const { return differences_.must_withdraw(); }

 private:
  void evaluate(const ClusterHealth& cluster, bool is_view_current);

  Ordering& ordering_;
  MonitoredNode& node_;
  ReportBoard& board_;
  engine::Logger& log_;
  Differences differences_;
  ComparisonStarter starter_;
  // The stamp of the last comparison when the schedule asked for the next.
  std::optional<uint64_t> due_after_ms_;
  // The index up to which this run had to catch up. Earlier comparisons say nothing about it.
  uint64_t caught_up_at_ = 0;
};

}  // namespace kvhost::host
