// What the members of a cluster report about themselves, and what follows from it: the time that
// a majority shares, the feature level that all have, and the smallest size limits.
//
// Threads:   any.
// Lifetime:  borrows the clock.
// Format:    docs/protocols/member-reports.md
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <map>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "kvhost/status.hpp"
#include "replica/feature_level.hpp"
#include "replica/guarded_clock.hpp"
#include "replica/member_keys.hpp"
#include "replica/replica_monitor.hpp"
#include "request/node_facts.hpp"

namespace kvhost::host {

struct MemberLimits {
  uint64_t key = UINT64_MAX;
  uint64_t value = UINT64_MAX;
  uint64_t batch = UINT64_MAX;

  friend bool operator==(const MemberLimits&, const MemberLimits&) = default;
};

class Members {
 public:
  Members(GuardedClock& clock, MemberLimits limits, NodeLevels levels = {})
      : clock_(clock), limits_(limits), levels_(levels) {}

  // As the slots of kvh_state_machine.
  std::string report() const;
  Status take_report(std::string_view id, std::string_view report, bool has_answered = false);
  void set_others(std::vector<std::string> ids);
  // Call it before the strategy is attached.
  void set_monitor(ReplicaMonitor* monitor) { monitor_ = monitor; }
  // May be null.
  ReplicaMonitor* monitor() const { return monitor_.load(std::memory_order_acquire); }

  MemberKeys& keys() { return keys_; }
  // Why the members cannot begin to write with the preferred key, or an empty text.
  std::string key_disagreement() const;
  // NOT_SUPPORTED if this node encrypts its batches, and not all members are known to read them.
  Status admit_encrypted() const;

  // The time to stamp batches and judge reads with, or 0 if this node cannot know it.
  uint64_t agreed_time_ms(bool is_leader);
  // Whether the strategy exchanges reports at all.
  bool are_known() const;
  bool has_others() const;
  // Set while nothing suggests that the strategy has peers. The node then leads itself.
  void assume_alone(bool is_alone) { is_assumed_alone_ = is_alone; }
  bool is_assumed_alone() const { return is_assumed_alone_; }

  const NodeLevels& own_levels() const { return levels_; }
  // The level that is in force. It starts at 1.
  uint64_t level() const { return level_.load(); }
  // The level that may be put in force: store it durably, then call set_level().
  uint64_t reachable_level(bool is_leader) const;
  void set_level(uint64_t level) { level_.store(level); }
  // Whether no rise of the level is due. A member may just have been started or upgraded, so only
  // reports from after `since_ms` (boot time) can show that it prevents a rise. A member that stays
  // silent for the lifetime of a report prevents it too.
  bool is_level_settled(int64_t since_ms) const;

  // NOT_SUPPORTED if the batch needs a higher level, TOO_LARGE if it exceeds a member's limits.
  Status admit(std::string_view batch) const;
  // The members whose limits differ from this node's, separated by commas.
  std::string with_other_limits() const;
  // A digest of this node's users and roles, or 0 without authentication.
  void set_access_digest(uint64_t digest) { access_digest_ = digest; }
  // The members whose users or roles differ from this node's, separated by commas.
  std::string with_other_access() const;
  // The strategy's option `forward`.
  void set_forwards(bool forwards) { forwards_ = forwards; }
  // The members that report the other value of that option, separated by commas.
  std::string with_other_forwarding() const;
  // Call it regularly. If the calls stop, this node counts as not ready.
  void set_ready_for_reads(bool is_ready);
  // The members whose recent report says that they are ready for reads, and `own_id` if this node
  // is ready.
  std::vector<std::string> ready_for_reads(const std::string& own_id) const;
  // Whether this node's disk is too full for new data.
  void set_full(bool is_full) { is_full_ = is_full; }
  struct ByFreeSpace {
    std::vector<std::string> full;  // as they have recently reported
    std::vector<std::string> roomy;
  };
  // Divides the other members.
  ByFreeSpace by_free_space() const;
  void set_transports(const std::vector<TransportFacts>& transports);
  // For each other member that has reported them: its transports' addresses, as a JSON object.
  std::map<std::string, std::string> endpoints() const;

 private:
  struct Peer {
    int64_t heard_ms = 0;  // boot time
    uint64_t level = 1;
    uint64_t cluster_level = 1;
    uint64_t wanted_level = kLastAutomaticLevel;
    // Its wall time minus our boot time. Empty for a release that reports nothing.
    std::optional<int64_t> offset_ms;
    std::optional<MemberLimits> limits;
    uint64_t access_digest = 0;
    bool is_full = false;
    std::optional<bool> forwards;  // not reported before 0.6.0
    bool is_ready_for_reads = false;
    std::string endpoints;
  };
  // Null unless the member has reported recently. Requires the mutex.
  const Peer* recent(const std::string& id, int64_t now_ms) const;
  // The highest level up to `most` that this node or another member wants. Requires the mutex.
  uint64_t wanted_level(uint64_t most) const;
  void compare_limits();
  std::string members_where(const std::function<bool(const Peer&)>& differs) const;

  GuardedClock& clock_;
  const MemberLimits limits_;
  const NodeLevels levels_;
  std::atomic<ReplicaMonitor*> monitor_{nullptr};
  MemberKeys keys_;
  std::atomic<uint64_t> level_{1};
  std::atomic<uint64_t> access_digest_{0};
  std::atomic<bool> is_assumed_alone_{false};
  std::atomic<bool> is_full_{false};
  std::atomic<bool> forwards_{true};
  std::atomic<int64_t> ready_until_ms_{0};  // boot time
  std::atomic<bool> have_other_limits_{false};

  mutable std::mutex mutex_;
  std::optional<std::vector<std::string>> others_;
  std::map<std::string, Peer, std::less<>> peers_;
  std::map<std::string, std::string> own_endpoints_;
  bool has_had_majority_ = false;
};

}  // namespace kvhost::host
