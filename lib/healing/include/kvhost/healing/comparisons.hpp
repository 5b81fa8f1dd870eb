// When the members compare their data, and what follows from the digests that they report.
//
// The leader proposes one entry, and each member computes a digest of its state at that index. A
// difference raises the alarm on both sides, and has the comparison repeated. A member withdraws
// only if a majority of the voters has agreed on another digest both times.
//
// Threads:   one.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "diagnosis/cluster_view.hpp"
#include "kvhost/healing/health_report.hpp"

namespace kvhost::host {

// What a member knows at one moment. `peers` holds only other members.
struct ClusterHealth {
  const HealthReport& own;
  const PeerReports& peers;
  const support::ClusterView& view;
};

class Differences {
 public:
  // `stored` is what directories() returned last, maybe in an earlier run.
  void restore(const std::map<std::string, uint64_t>& stored);
  // `is_view_current`: a member that the view does not list has left the cluster.
  void look(const ClusterHealth& cluster, bool is_voter, bool is_view_current = true);

  // The members whose digest differed when both sides last had one.
  std::vector<std::string> members() const;
  // The same, with the ids of their directories.
  std::map<std::string, uint64_t> directories() const;
  bool wants_repetition() const { return wants_repetition_; }
  bool must_withdraw() const { return must_withdraw_; }

 private:
  struct Difference {
    uint64_t directory = 0;
    uint64_t first_index = 0;
  };
  std::map<std::string, Difference> differing_;
  std::map<std::string, std::string> releases_;  // as each member has last reported
  uint64_t first_outvoted_at_ = 0;
  bool wants_repetition_ = false;
  bool must_withdraw_ = false;
};

// Divides the time into intervals, so that a schedule needs no record on the disk.
class CheckSchedule {
 public:
  // `interval_ms` may be 0, for never. Different phases keep databases from checking together.
  CheckSchedule(uint64_t interval_ms, uint64_t phase) : interval_ms_(interval_ms), phase_(phase) {}

  // Returns true once after each interval has begun.
  bool has_passed(uint64_t now_ms);

 private:
  const uint64_t interval_ms_;
  const uint64_t phase_;
  uint64_t current_ = UINT64_MAX;
};

// Decides on the leader when a comparison begins.
class ComparisonStarter {
 public:
  explicit ComparisonStarter(uint64_t interval_ms);

  // `now_ms` is the store's time, and `steady_ms` a monotonic one.
  bool may_begin(const ClusterHealth& cluster, bool is_due, uint64_t now_ms, int64_t steady_ms);

 private:
  const uint64_t least_gap_ms_;
  int64_t wanted_since_ms_ = 0;
};

}  // namespace kvhost::host
