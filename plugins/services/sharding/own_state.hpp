// This group's four records, and the changes by which it stops and resumes serving.
//
// 1. Every change is conditional on the ownership record and rewrites it. A step of a move that was
//    decided before the change therefore fails.
// 2. The ownership record is read first, so the standing is at least as new.
// 3. Only a grant changes a group's slots outside a handover, and it takes none from a group that
//    serves.
//
// Threads:   any that may block.
// Errors:    those of the Group.
#pragma once

#include <string>

#include "group.hpp"
#include "registry.hpp"
#include "roster.hpp"

namespace kvhost::sharding {

struct OwnState {
  Stored<Ownership> own;
  Standing standing;
  Topology topology;
  uint64_t map_version = 0;
  uint64_t registry_version = 0;

  static Result<OwnState> load(const Group& group, ReadLevel level = ReadLevel::kLinearizable);

  // The group has been restored, and has not suspended itself yet.
  bool predates(const NodeStatus& status) const {
    return own.version != 0 && own.version < status.first_version;
  }
  // The topology with the addresses that it had before a restore.
  Topology remembered() const;
  Attendance attendance(const std::string& cluster, const Roster& roster) const;

  // Replaces the map and the registry, if they are still the ones that were loaded.
  Batch& store(Batch& batch, const Topology& next) const;
  // Makes the group serve the granted slots, and leaves the keys of its other slots to be deleted.
  Batch& apply(Batch& batch, const Grant& grant, const std::string& first_group,
               const std::string& group_id, uint64_t now_ms) const;

  Status halt(const Group& group) const;
  Status suspend(const Group& group, bool is_replaced) const;
  // Suspends the group with the records `next` and `restored`, and hides the addresses of the map.
  Status fence(const Group& group, Ownership next, Topology restored) const;
  // Cuts a restored group off from its cluster, and lets it serve its own slots.
  Status begin_drill(const Group& group, const Roster& roster) const;
};

// The slots of which a group has all keys, including those that it has released and not yet
// deleted.
inline SlotSet complete_slots(const Ownership& own) {
  return own.stage == MoveStage::kReleased ? own.slots | own.moving : own.slots;
}

}  // namespace kvhost::sharding
