#include "own_state.hpp"

#include <algorithm>
#include <utility>

#include "kvhost/assert.hpp"

namespace kvhost::sharding {
namespace {

// An empty group must not reuse the versions of the group that it replaces. Like a restore, it
// continues at about a million for each second since 2020.
uint64_t version_floor_at(uint64_t now_ms) {
  constexpr uint64_t kYear2020Ms = 1'577'836'800'000;
  return std::clamp<uint64_t>(now_ms - std::min(now_ms, kYear2020Ms), 1, uint64_t{1} << 42) * 1024;
}

// No mover will end the freeze, so writes must not wait for it.
Ownership thawed(Ownership own) {
  if (own.stage == MoveStage::kFrozen) own.stage = MoveStage::kCopying;
  return own;
}

}  // namespace

Result<OwnState> OwnState::load(const Group& group, ReadLevel level) {
  OwnState state;
  KVHOST_TRY_ASSIGN(state.own, group.ownership(level));
  KVHOST_TRY_ASSIGN(auto standing, group.load<Standing>(kStandingKey, ReadLevel::kLocal));
  // A grant is never older than the map that comes with it.
  KVHOST_TRY_ASSIGN(auto registry, group.load<Registry>(kRegistryKey, ReadLevel::kLocal));
  KVHOST_TRY_ASSIGN(auto map, group.map());
  state.standing = std::move(standing.record);
  state.topology = {std::move(map.record), std::move(registry.record)};
  state.map_version = map.version;
  state.registry_version = registry.version;
  return state;
}

Topology OwnState::remembered() const {
  Topology all = topology;
  for (const Shard& former : standing.former) {
    if (Shard* const shard = all.map.find(former.id)) shard->nodes = former.nodes;
  }
  return all;
}

Attendance OwnState::attendance(const std::string& cluster, const Roster& roster) const {
  Attendance made{{cluster, own.record, roster.nodes, topology.fingerprint()},
                  roster.status.incarnation};
  if (predates(roster.status)) made.report.ownership.is_suspended = true;
  made.ancestors = roster.status.ancestors;
  made.version = own.version;
  made.generation = topology.registry.generation;
  made.is_halted = standing.closed_epoch == kHalted;
  made.is_replaced = standing.is_replaced;
  made.table_bytes = roster.status.table_bytes;
  made.topology = remembered();
  return made;
}

Batch& OwnState::store(Batch& batch, const Topology& next) const {
  batch.require(shard_keys::kMap, map_version).require(kRegistryKey, registry_version);
  // Until the first shard has a registry, the cluster follows the rules of older releases.
  if (!next.registry.seats.empty()) batch.put(kRegistryKey, next.registry);
  return batch.put(shard_keys::kMap, next.map);
}

Batch& OwnState::apply(Batch& batch, const Grant& grant, const std::string& first_group,
                       const std::string& group_id, uint64_t now_ms) const {
  const Ownership& before = own.record;
  KVHOST_ASSERT(grant.version == own.version, "a grant is meant for another ownership record");
  KVHOST_ASSERT(before.served().empty() || standing.closed_epoch == kHalted,
                "a group takes a grant although it may still move slots");
  KVHOST_ASSERT((before.served() - grant.slots).empty(),
                "a grant takes slots from a group that serves them");
  const bool is_idle = before.stage == MoveStage::kIdle;
  Ownership next = before;
  next.first_group = first_group;
  next.group = group_id;
  next.is_suspended = false;
  next.slots = grant.slots;
  next.moving = (is_idle ? before.slots : before.slots | before.moving) - grant.slots;
  next.stage = is_idle && next.moving.empty() ? MoveStage::kIdle : MoveStage::kDropping;
  next.peer.clear();
  // The first slots of a new shard have no earlier versions.
  const bool is_new = before.first_group.empty() && group_id == before.group;
  if (!is_new && !(grant.slots - complete_slots(before)).empty()) {
    batch.version_floor = version_floor_at(now_ms);
  }
  batch.require(shard_keys::kOwnership, own.version).put(shard_keys::kOwnership, next);
  batch.put(kStandingKey, Standing{grant.closed_epoch, false, false, {}});
  return next.slots == before.served() ? batch : batch.erase(shard_keys::kHandover);
}

Status OwnState::halt(const Group& group) const {
  if (standing.closed_epoch == kHalted) return {};
  Standing next = standing;
  next.closed_epoch = kHalted;
  return group.commit(Batch().change(own, thawed(own.record)).put(kStandingKey, next)).status();
}

Status OwnState::suspend(const Group& group, bool is_replaced) const {
  if (own.record.is_suspended && (standing.is_replaced || !is_replaced)) return {};
  Ownership next = thawed(own.record);
  next.is_suspended = true;
  Standing marked = standing;
  marked.is_replaced = is_replaced;
  return group
      .commit(Batch().change(own, next).put(kStandingKey, marked).erase(shard_keys::kHandover))
      .status();
}

Status OwnState::fence(const Group& group, Ownership next, Topology restored) const {
  // A group that had not joined has nothing to suspend, and may still join as a new one.
  next.is_suspended = !next.first_group.empty();
  Standing marked = standing;
  marked.is_replaced = false;
  marked.former = restored.map.shards;
  for (Shard& shard : restored.map.shards) shard.nodes.clear();
  Batch batch;
  store(batch, restored).require(shard_keys::kOwnership, own.version);
  batch.put(shard_keys::kOwnership, thawed(std::move(next)))
      .put(kStandingKey, marked)
      .erase(shard_keys::kHandover);
  return group.commit(batch).status();
}

Status OwnState::begin_drill(const Group& group, const Roster& roster) const {
  const Ownership& before = own.record;
  const Grant grant{own.version, complete_slots(before), kHalted - 1};
  Topology alone = topology;
  alone.map.shards = {{before.shard, before.group, grant.slots, roster.nodes}};
  alone.map.moves.clear();
  Batch batch;
  apply(store(batch, alone), grant, before.first_group, before.group, group.now_ms());
  batch.put(kStandingKey, Standing{grant.closed_epoch, false, true, {}});
  return group.commit(batch).status();
}

}  // namespace kvhost::sharding
