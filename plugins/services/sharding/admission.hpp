// Runs on the first shard's leader, and decides which incarnation of each shard serves.
//
// 1. A report only enters the inbox and gets a verdict. step() makes the decisions.
// 2. A decision is one conditional write of the map and the registry. The first shard applies its
//    own grant in the same write.
// 3. A first shard that learns that its map is outdated suspends itself. It then needs a report
//    from every shard, like a restored one.
//
// Threads:   step() on one thread, and the rest on any that may block.
// Lifetime:  it borrows the objects that its constructor takes by reference.
// Errors:    a step's failure says why the first shard does not serve.
#pragma once

#include <mutex>
#include <string>
#include <vector>

#include "directory.hpp"
#include "inbox.hpp"
#include "kvhost/context.hpp"
#include "own_state.hpp"
#include "settlement.hpp"
#include "users_copy.hpp"

namespace kvhost::sharding {

// The slots of the running move may legitimately differ.
bool contradicts(const Ownership& own, const ShardMap& map);
// Those of `groups` that may take part in a settlement of `topology`.
std::vector<Attendance> members_among(std::vector<Attendance> groups, const Topology& topology);

class Admission {
 public:
  Admission(Log log, const Group& group, const Directory& directory, const Inbox& inbox,
            const UsersCopy& users)
      : log_(log), group_(group), directory_(directory), inbox_(inbox), users_(users) {}

  // Both require a registry.
  Status step(const OwnState& state, const Attendance& self);
  Result<Verdict> answer(const OwnState& state, const Attendance& group) const;

  std::vector<Advice> advice() const;
  void forget() { publish({}); }

 private:
  struct Findings {
    std::vector<Advice> advice;
    Names to_halt;
    Names to_suspend;
  };

  Status notice_older_cluster(const OwnState& state, const Attendance& self) const;
  Status govern(const OwnState& state, const Attendance& self);
  Status recover(const OwnState& state, const Attendance& self);
  Status show_reporters(const Attendance& self, const Topology& newest,
                        const std::vector<Attendance>& groups) const;
  // Returns whether the settlement has been written.
  Result<bool> pursue(const OwnState& state, const Attendance& self, Settlement settlement,
                      Findings& findings) const;
  Verdict provisional_verdict(const Attendance& group) const;
  void publish(Findings findings);

  const Log log_;
  const Group& group_;
  const Directory& directory_;
  const Inbox& inbox_;
  const UsersCopy& users_;
  mutable std::mutex mutex_;
  Findings findings_;
};

}  // namespace kvhost::sharding
