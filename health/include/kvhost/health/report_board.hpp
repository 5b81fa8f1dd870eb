// This node's health report, the recent ones of its peers, and the decision which peers to reject.
//
// Threads:   any. No method waits for the disk.
// Errors:    CONFLICT for a peer that is rejected; PROTOCOL_ERROR.
#pragma once

#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "kvhost/health/witness.hpp"
#include "support/checked_mutex.hpp"

namespace kvhost::host {

class ReportBoard {
 public:
  ReportBoard(std::string node_id, uint64_t process);

  HealthReport own() const;
  // `change` runs under the lock. The fields that memory() holds are not its to change.
  void update(const std::function<void(HealthReport&)>& change);

  PulseMemory memory() const;
  void change_memory(const std::function<void(PulseMemory&)>& change);
  // From now on, this node rejects every peer, so that its votes and its log count no more.
  void distrust_own_data();

  struct Sender {
    std::string id;
    bool is_member = false;
    bool may_be_refused = false;  // the cluster has the feature level
    int64_t now_ms = 0;
  };
  // `report` is null if the peer's release sends none.
  Status take(const Sender& sender, const boost::json::value* report);
  // The reports of the last seconds. It leaves out nodes of other clusters.
  PeerReports peers(int64_t now_ms);

 private:
  bool is_rolled_back(const Sender& sender, const HealthReport& report) KVHOST_HOLDING(mutex_);
  Status rejection(const std::string& id, const PeerHealth& peer) const KVHOST_HOLDING(mutex_);

  const std::string node_id_;
  mutable support::CheckedMutex mutex_;
  HealthReport own_ KVHOST_UNDER(mutex_);
  PulseMemory memory_ KVHOST_UNDER(mutex_);
  Witness witness_ KVHOST_UNDER(mutex_);
  PeerReports peers_ KVHOST_UNDER(mutex_);
  bool distrusts_own_data_ KVHOST_UNDER(mutex_) = false;
};

}  // namespace kvhost::host
