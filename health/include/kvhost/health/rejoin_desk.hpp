// The leader's part in the replacement of a member that cannot use its data.
//
// A member that has forgotten its votes must never vote under its old identity again, so it is
// removed and added as a new one:
// 1. The member's report asks whether it may give up its files. It changes nothing meanwhile.
// 2. The leader's report agrees, if the other voters are certain to hold every committed write.
// 3. The member moves its files aside, starts empty, and reports that.
// 4. The leader removes the old member and adds the new one.
// Each step follows from the reports and the members alone, so another leader can take over at any.
//
// Threads:   one.
// Lifetime:  borrows the strategy and the logger.
// Errors:    a command that fails is logged, reported to the member and repeated.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "kvhost/engine/logger.hpp"
#include "kvhost/health/health_report.hpp"
#include "request/ordering.hpp"
#include "support/checked_mutex.hpp"

namespace kvhost::host {

// Why the leader with this view must not remove the member `id` now, or nothing.
std::string removal_obstacle(const support::ClusterView& view, const std::string& id);

// A process that only followers have seen in a later state, if the cluster can do without it. When
// the leader lists it too, it replaces itself.
std::optional<uint64_t> refusal_to_adopt(const support::ClusterView& view,
                                         const PeerReports& peers);

class RejoinDesk {
 public:
  RejoinDesk(Ordering& ordering, engine::Logger& log) : ordering_(ordering), log_(log) {}

  // Call it regularly on a leader that serves. Returns the answers for its report.
  std::vector<RejoinAnswer> look(const support::ClusterView& view, const PeerReports& peers,
                                 int64_t now_ms);

 private:
  struct Command {
    support::CheckedMutex mutex;
    bool is_in_flight KVHOST_UNDER(mutex) = false;
    Status failure KVHOST_UNDER(mutex);
  };
  RejoinAnswer answer(const support::ClusterView& view, const PeerReports& peers,
                      const std::string& id, int64_t now_ms);
  // Returns what the member waits for.
  std::string advance(const support::ClusterView& view, const std::string& id,
                      const PeerHealth& member, int64_t now_ms);

  Ordering& ordering_;
  engine::Logger& log_;
  // The member that may be restarting, and so sends no reports.
  std::string agreed_id_;
  int64_t agreed_ms_ = 0;
  // A report from before a command has ended may describe a member that no longer exists.
  int64_t busy_ms_ = 0;
  std::string logged_;
  const std::shared_ptr<Command> command_ = std::make_shared<Command>();
};

}  // namespace kvhost::host
