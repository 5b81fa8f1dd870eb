// The field "disk" of a member report. Everything that the members do about bad disks is decided
// from these reports, so it works with any strategy and survives a change of the leader.
//
// Threads:   values.
// Errors:    PROTOCOL_ERROR.
// Format:    docs/protocols/member-reports.md
#pragma once

#include <boost/json/value.hpp>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "kvhost/result.hpp"

namespace kvhost::host {

// The counts of a run reach from its `first` to the next run's.
struct PulseRun {
  uint64_t id = 0;
  uint64_t first = 0;

  friend bool operator==(const PulseRun&, const PulseRun&) = default;
};

inline constexpr std::size_t kPulseRuns = 4;

// How far a data directory has come.
struct PulseMark {
  uint64_t directory = 0;
  // The log index at which the directory joined its cluster; 0 if it is older than its pulse.
  uint64_t joined_at = 0;
  uint64_t count = 0;
  std::vector<PulseRun> runs;  // the oldest first, and at least one

  friend bool operator==(const PulseMark&, const PulseMark&) = default;
};

// The latest state in which a witness has seen a process's directory, if the process lacks it.
struct Evidence {
  uint64_t process = 0;
  PulseMark seen;  // with its last run only
};

// The ticket of a member whose replacement a release without tickets has advanced.
inline constexpr uint64_t kAnyTicket = 1;

struct RejoinRequest {
  // Before that, the member only asks whether it may give up its files.
  bool has_moved_files = false;
  bool is_learner = false;
  std::string address;
  std::string instance;  // as in kvh_view
  uint64_t cluster = 0;  // to which its old files belong; 0: unknown
  // The last one that it has stored, or 0; see rejoin_desk.hpp. Release 0.5.0 sends none.
  std::optional<uint64_t> ticket;
};

struct RejoinAnswer {
  uint64_t process = 0;  // that asks
  bool is_agreed = false;
  bool is_learner = false;
  std::string text;                // the member's address if agreed, and otherwise the reason
  std::optional<uint64_t> ticket;  // as in the request
};

struct Comparison {
  uint64_t index = 0;  // 0: none has finished
  uint64_t digest = 0;

  friend bool operator==(const Comparison&, const Comparison&) = default;
};

struct HealthReport {
  uint64_t process = 0;  // random, for each start
  uint64_t cluster = 0;  // the incarnation of the log; 0 before the node has joined
  std::string release;
  std::optional<PulseMark> pulse;
  uint64_t place = 0;  // the hash of its address for replication; 0 from release 0.5.0

  bool hangs = false;
  bool leads = false;         // it is a leader that serves
  bool is_of_pair = false;    // it knows of exactly one other voter, which each write needs
  bool is_withdrawn = false;  // its data differs from that of a majority
  bool may_be_lossy = false;
  std::vector<uint64_t> refused;  // the processes whose disks it knows to be rolled back
  std::vector<Evidence> evidence;
  bool has_stopped = false;  // because its own disk was rolled back

  bool is_corrupt = false;
  bool claims_turn = false;
  bool is_copying = false;  // it rebuilds its tables, or receives the data as a replacement
  uint64_t bytes = 0;       // of its tables, while it knows of a corrupt member

  std::optional<RejoinRequest> rejoin;
  std::vector<RejoinAnswer> answers;

  Comparison compared;
  bool has_left_out = false;   // the last comparison; it is not sent
  uint64_t comparison_ms = 0;  // the stamp of the last comparison entry that it has applied
  bool is_comparing = false;
  bool wants_comparison = false;  // when the last one is an hour old
  bool wants_repetition = false;  // immediately
  bool differs = false;           // from a member that has not withdrawn
  bool has_equal_quorum = false;  // it reaches a write quorum of voters that have its digest

  bool asks_to_rejoin() const { return rejoin && !rejoin->has_moved_files; }
  // Leaves out what can wait for a later report, if the report would exceed 1 KiB otherwise.
  boost::json::value to_json() const;
  static Result<HealthReport> from_json(const boost::json::value& fields);
};

struct PeerHealth : HealthReport {
  bool is_rolled_back = false;  // by this node's records, or by its own
  bool has_answered = false;    // this process was reached at the member's address
  // The RejoinDesk sets these two.
  bool is_at_address = false;
  bool may_be_added = false;
  int64_t heard_ms = 0;
};
// By node id.
using PeerReports = std::map<std::string, PeerHealth, std::less<>>;

// A number of 48 bits that is not 0.
uint64_t random_health_id();
// A number of 33 bits that is above kAnyTicket.
uint64_t health_hash(std::string_view text);

}  // namespace kvhost::host
