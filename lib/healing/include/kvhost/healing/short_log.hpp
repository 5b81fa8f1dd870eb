// Notices at the start that only the strategy's log was rolled back, and stops the member. One of
// two voters cannot be replaced, so it takes part again if the other has all that its log lacks.
//
// Threads:   open() before the first look(), which runs on one thread; the rest on any.
// Lifetime:  borrows its parts.
// Errors:    none.
#pragma once

#include <atomic>
#include <cstdint>

#include "kvhost/engine/logger.hpp"
#include "kvhost/healing/arbiter.hpp"
#include "kvhost/healing/report_board.hpp"

namespace kvhost::host {

class ShortLog {
 public:
  ShortLog(ReportBoard& board, MonitoredNode& node, engine::Logger& log)
      : board_(board), node_(node), log_(log) {}

  // Compares the end of the log with the index that the pulse has recorded. `can_stop` is false
  // while the cluster's feature level does not allow healing.
  void open(uint64_t last_index, uint64_t recorded_index, bool can_stop);
  // Returns true if the member has just resumed. It does so once in a process.
  bool look(const support::ClusterView& view, const Arbiter& arbiter, bool is_being_replaced);

  // The log lacks entries that the member has applied before.
  bool is_short() const { return is_short_; }
  // While this holds, a refusal by the other of two voters is no reason for a replacement.
  bool awaits_refill() const { return node_.steady_ms() < refills_until_ms_; }

 private:
  ReportBoard& board_;
  MonitoredNode& node_;
  engine::Logger& log_;
  bool has_resumed_ = false;
  std::atomic<bool> is_short_{false};
  std::atomic<int64_t> refills_until_ms_{0};
};

}  // namespace kvhost::host
