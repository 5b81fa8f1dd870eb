// The changes of an ownership record that the protocol allows (docs/protocols/sharding.md). Any
// other change could let two groups serve one slot, so it stops a release build too.
//
// Threads:   any; the functions are pure.
#pragma once

#include "kvhost/assert.hpp"
#include "kvhost/shard_map.hpp"

namespace kvhost::sharding {

inline bool may_follow(MoveStage before, MoveStage after) {
  using enum MoveStage;
  switch (before) {
    case kIdle:
      return after == kCopying || after == kImporting;
    case kCopying:
      return after == kFrozen || after == kIdle;
    case kFrozen:
      return after == kReleased || after == kCopying;
    case kReleased:
      return after == kCleaning;
    case kImporting:
      return after == kSealed || after == kDropping;
    case kSealed:
      return after == kIdle || after == kImporting || after == kDropping;
    case kCleaning:
    case kDropping:
      return after == kIdle;
  }
  return false;
}

inline void assert_transition(const Ownership& before, const Ownership& after) {
  KVHOST_ASSERT(before.stage == after.stage || may_follow(before.stage, after.stage),
                "a move has skipped a stage or gone back past its commit point");
  KVHOST_ASSERT(after.epoch >= before.epoch, "a shard's epoch has decreased");
  // A group that joins takes its slots from the map.
  if (before.first_group.empty()) return;
  SlotSet slots = before.slots;
  if (before.stage == MoveStage::kFrozen && after.stage == MoveStage::kReleased) {
    slots = slots - before.moving;
  } else if (before.stage == MoveStage::kSealed && after.stage == MoveStage::kIdle) {
    slots = slots | before.moving;
  }
  KVHOST_ASSERT(after.slots == slots, "a shard's slots have changed outside a handover");
}

}  // namespace kvhost::sharding
