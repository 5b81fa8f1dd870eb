// Keeps this group a member of its cluster. The leader creates the ownership record, reports to the
// first shard, and obeys its verdict. While this group or the first shard has a member of an older
// release, the group follows the map instead.
//
// Threads:   step() on one thread, and the rest on any that may block.
// Lifetime:  it borrows the objects that its constructor takes by reference.
// Errors:    a step's failure says what the group is waiting for.
#pragma once

#include <atomic>

#include "admission.hpp"
#include "kvhost/context.hpp"
#include "link.hpp"
#include "role.hpp"
#include "users_copy.hpp"

namespace kvhost::sharding {

class Membership {
 public:
  Membership(Log log, const Settings& settings, const Group& group, const Directory& directory,
             Admission& admission, const Inbox& inbox, const UsersCopy& users, Role& role)
      : settings_(settings),
        group_(group),
        directory_(directory),
        admission_(admission),
        inbox_(inbox),
        users_(users),
        role_(role),
        log_(log),
        link_(settings) {}

  // Fails if the node cannot be part of a shard, or its data belongs to another one.
  Status check_configuration() const;
  Status step();
  // Where to look for the first shard, most likely places first.
  Names first_shard(const ShardMap& map) const;
  // Whether this leader's last step found a member of an older release.
  bool awaits_upgrade() const { return awaits_upgrade_; }

 private:
  Status check_as_follower() const;
  Status create_record(const Roster& roster);
  Status lead_cluster(const OwnState& state, const Roster& roster);
  Status attend(const OwnState& state, const Roster& roster);
  Status follow_topology(const OwnState& state, const Attendance& self, Topology topology);
  Status store_copy(const OwnState& state, Topology topology, const Report& report,
                    Batch batch = {});
  // For older releases. It takes the group's first slots, and suspends a group whose slots
  // contradict the map.
  Status follow_map(const OwnState& state, const Roster& roster);

  const Settings& settings_;
  const Group& group_;
  const Directory& directory_;
  Admission& admission_;
  const Inbox& inbox_;
  const UsersCopy& users_;
  Role& role_;
  const Log log_;
  Link link_;
  std::atomic<bool> awaits_upgrade_{false};
};

}  // namespace kvhost::sharding
