// The leader's part in the replacement of a member that cannot use its data.
//
// A member that has forgotten its votes must never vote under its old identity again, so it is
// removed and added as a new one:
// 1. The member's report asks whether it may give up its files. It changes nothing meanwhile.
// 2. The leader's report agrees, if the Arbiter does.
// 3. The member moves its files aside, starts empty, and reports that.
// 4. The leader answers with a ticket, which the member stores and reports.
// 5. The leader removes the old member and adds the new one.
// Each step follows from the reports and the members alone, so another leader can take over at any.
//
// The ticket is a hash of the other members' ids. It shows to any leader that the member was
// removed for this purpose, and that the operator has not changed the members since.
//
// Threads:   note_removal() on any, and the rest on one.
// Lifetime:  borrows its parts.
// Errors:    a command that fails is logged, reported to the member and repeated after a pause.
#pragma once

#include <map>
#include <memory>
#include <string>
#include <vector>

#include "kvhost/detail/mutex.hpp"
#include "kvhost/engine/logger.hpp"
#include "kvhost/healing/arbiter.hpp"
#include "kvhost/healing/backoff.hpp"
#include "request/ordering.hpp"

namespace kvhost::host {

class RejoinDesk {
 public:
  RejoinDesk(Ordering& ordering, MonitoredNode& node, engine::Logger& log)
      : ordering_(ordering), node_(node), log_(log) {}

  // An operator's command to remove this member begins or ends.
  void note_removal(const std::string& id);
  // Call it regularly on every member. It completes what `peers` says about requests.
  // `is_dialing`: the strategy reports which nodes answer at the members' addresses.
  void examine(const support::ClusterView& view, PeerReports& peers, bool is_dialing);
  // Call it after that on a leader that serves. Returns the answers for its report.
  std::vector<RejoinAnswer> answer(const Arbiter& arbiter, const ClusterHealth& cluster);

 private:
  struct Shared {
    detail::Mutex mutex;
    bool is_in_flight KVHOST_GUARDED_BY(mutex) = false;
    std::optional<Status> outcome KVHOST_GUARDED_BY(mutex);  // of the command, until it is noticed
    std::map<std::string, int64_t> removals_ms KVHOST_GUARDED_BY(mutex);
  };
  // Where a member said it was while it was connected, and the address that the view had for it.
  struct Sighting {
    uint64_t place = 0;
    std::string address;
  };
  bool is_at_address(const support::ViewPeer& member, const PeerHealth& peer, bool is_dialing);
  RejoinAnswer consent(const Arbiter& arbiter, const ClusterHealth& cluster, const std::string& id);
  RejoinAnswer advance(const Arbiter& arbiter, const ClusterHealth& cluster, const std::string& id);
  // Returns what the member waits for.
  std::string change_members(const std::string& id, const PeerHealth& member, bool removes);

  Ordering& ordering_;
  MonitoredNode& node_;
  engine::Logger& log_;
  std::map<std::string, Sighting> sightings_;
  // The member that may be restarting, and so sends no reports.
  std::string agreed_id_;
  int64_t agreed_ms_ = 0;
  // It is the new member, also if its link breaks before its report says that it has joined.
  uint64_t joining_process_ = 0;
  // A report from before a command has ended may describe a member that no longer exists.
  int64_t busy_ms_ = 0;
  Status failure_;
  Backoff backoff_{1'000, 30'000};
  std::string logged_;
  const std::shared_ptr<Shared> shared_ = std::make_shared<Shared>();
};

}  // namespace kvhost::host
