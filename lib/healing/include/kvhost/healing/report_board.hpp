// This node's health report, the recent ones of its peers, and the decision which peers to reject.
//
// Threads:   any. No method waits for the disk.
// Errors:    CONFLICT for a peer that is rejected; PROTOCOL_ERROR.
#pragma once

#include <functional>
#include <map>
#include <string>
#include <string_view>
#include <utility>

#include "kvhost/detail/mutex.hpp"
#include "kvhost/healing/healing_file.hpp"
#include "kvhost/healing/witness.hpp"

namespace kvhost::host {

class ReportBoard {
 public:
  ReportBoard(std::string node_id, uint64_t process);

  HealthReport own() const;
  // `change` runs under the lock. It must not change what memory() and notes() hold.
  void update(const std::function<void(HealthReport&)>& change);

  PulseMemory memory() const;
  void change_memory(const std::function<void(PulseMemory&)>& change);
  HealingNotes notes() const;
  void change_notes(const std::function<void(HealingNotes&)>& change);
  // Whether this member has withdrawn, has stopped, or distrusts its data.
  bool rejects_all() const;
  // From now on, this node rejects every peer, so that its votes and its log count no more.
  void distrust_own_data();

  struct Sender {
    std::string id;
    bool is_member = false;
    bool may_be_refused = false;  // the cluster has the feature level
    int64_t now_ms = 0;
    bool has_answered = false;  // at the member's address
  };
  // `report` is null if the peer's release sends none.
  Status take(const Sender& sender, const boost::json::value* report);
  // The reports of the last seconds. It leaves out nodes of other clusters.
  PeerReports peers(int64_t now_ms);
  // The same, but a member's report prevails over that of a stale copy which runs beside it.
  PeerReports members(int64_t now_ms);

 private:
  // What this node has seen, and the last report of a process lacks.
  struct Lack {
    PulseMark seen;
    int64_t heard_ms = 0;
    bool is_refused = false;
  };

  bool is_late(const Sender& sender, const HealthReport& report) KVHOST_REQUIRES(mutex_);
  bool is_rolled_back(const Sender& sender, const HealthReport& report) KVHOST_REQUIRES(mutex_);
  void note_evidence(const std::string& id, const PeerHealth& peer) KVHOST_REQUIRES(mutex_);
  bool proves_own_rollback(const HealthReport& report) const KVHOST_REQUIRES(mutex_);
  bool is_out() const KVHOST_REQUIRES(mutex_) {
    return distrusts_own_data_ || memory_.is_withdrawn || notes_.has_stopped;
  }
  Status rejection(const std::string& id, const PeerHealth& peer) const KVHOST_REQUIRES(mutex_);

  const std::string node_id_;
  mutable detail::Mutex mutex_;
  HealthReport own_ KVHOST_GUARDED_BY(mutex_);
  PulseMemory memory_ KVHOST_GUARDED_BY(mutex_);
  HealingNotes notes_ KVHOST_GUARDED_BY(mutex_);
  Witness witness_ KVHOST_GUARDED_BY(mutex_);
  PeerReports peers_ KVHOST_GUARDED_BY(mutex_);
  PeerReports accepted_ KVHOST_GUARDED_BY(mutex_);
  std::map<uint64_t, Lack> evidence_ KVHOST_GUARDED_BY(mutex_);  // by process
  // By directory: the process and the time of its last report as a member's current one.
  std::map<uint64_t, std::pair<uint64_t, int64_t>> last_heard_ KVHOST_GUARDED_BY(mutex_);
  // The last process of each member that has answered at its address.
  std::map<std::string, uint64_t> answered_ KVHOST_GUARDED_BY(mutex_);
  bool distrusts_own_data_ KVHOST_GUARDED_BY(mutex_) = false;
};

}  // namespace kvhost::host
