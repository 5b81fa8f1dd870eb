// Executes `kvctl shard replace` on the first shard's leader. It records the operator's choice, and
// leaves the settlement to the Admission.
//
// Threads:   any that may block.
// Lifetime:  it borrows the objects that its constructor takes by reference.
// Errors:    CONFLICT while the old group answers, INVALID_ARGUMENT for a group that cannot be the
//            successor, or the failure to reach it. Nothing has changed then.
#pragma once

#include <optional>
#include <vector>

#include "directory.hpp"
#include "inbox.hpp"
#include "own_state.hpp"
#include "users_copy.hpp"

namespace kvhost::sharding {

class Replacer {
 public:
  Replacer(const Settings& settings, const Group& group, const Directory& directory,
           const Inbox& inbox, const UsersCopy& users)
      : settings_(settings), group_(group), directory_(directory), inbox_(inbox), users_(users) {}

  Result<ReplacementPlan> run(const Replacement& order) const;

 private:
  // The groups that report or answer at `addresses`, other than `self`.
  std::vector<Attendance> find_groups(const Attendance& self, const Names& addresses) const;
  // The topology of an older cluster whose first shard this empty group is to become.
  Result<std::optional<Topology>> find_inheritance(const OwnState& state,
                                                   const std::vector<Attendance>& groups) const;
  Status check_is_stopped(const Topology& topology, const Attendance& successor,
                          std::vector<Attendance> groups) const;

  const Settings& settings_;
  const Group& group_;
  const Directory& directory_;
  const Inbox& inbox_;
  const UsersCopy& users_;
};

}  // namespace kvhost::sharding
