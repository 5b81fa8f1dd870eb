#include "membership.hpp"

#include <algorithm>
#include <random>

#include "kvhost/size_text.hpp"
#include "planner.hpp"

namespace kvhost::sharding {
namespace {

constexpr std::chrono::milliseconds kReportTimeout{1500};

std::string new_group_id() {
  std::random_device random;
  std::string id;
  while (id.size() < 24) id += "0123456789abcdef"[random() % 16];
  return id;
}

Status check_role(const Settings& settings, const Ownership& own) {
  if (own.shard != settings.shard) {
    return {StatusCode::CONFIG_ERROR, "the option shard is \"" + settings.shard +
                                          "\", but this node's data belongs to " + own.shard};
  }
  if (settings.is_first() == (own.group == own.first_group)) return {};
  return {
      StatusCode::CONFIG_ERROR,
      settings.is_first()
          ? own.shard + " is not the first shard of its cluster, so it needs the option first_shard"
          : own.shard + " is the first shard of its own cluster, so it cannot have first_shard"};
}

Status check_all_registered(const Roster& roster) {
  if (roster.unregistered.empty()) return {};
  return {StatusCode::STARTING,
          "waiting for the member " + roster.unregistered + " to run the service sharding"};
}

// The slots of the running move may legitimately differ.
bool contradicts(const Ownership& own, const ShardMap& map) {
  if (!map.has_member(own)) return !own.slots.empty();
  const SlotSet moving = map.moves.empty() ? SlotSet() : map.moves.front().slots;
  return own.slots - moving != map.find(own.shard)->slots - moving;
}

Status check_standing(const Ownership& own, const ShardMap& map) {
  if (map.has_removed(own)) return {StatusCode::CONFLICT, own.removed_text()};
  if (!own.is_suspended) return {};
  return {StatusCode::CONFLICT,
          "this shard is suspended, because its data or the first shard's is older than a move; "
          "restore all shards from one set of backups"};
}

}  // namespace

Status Membership::check_configuration() const {
  const Result<ShardNode> node = group_.own_node();
  if (node.status().code() == StatusCode::CONFIG_ERROR) return node.error();
  const auto own = group_.ownership(ReadLevel::kLocal);
  return own && own->version != 0 ? check_role(settings_, own->record) : Status();
}

Result<Report> Membership::describe() const {
  KVHOST_TRY_ASSIGN(const Stored<Ownership> own, group_.ownership());
  if (own.version == 0) {
    return Status(StatusCode::STARTING,
                  "the group is not ready; all its nodes must run, and it must have no keys");
  }
  KVHOST_TRY_ASSIGN(Roster roster, read_roster(group_));
  return Report{settings_.cluster, own.record, std::move(roster.nodes)};
}

Status Membership::check_as_follower() const {
  KVHOST_TRY_ASSIGN(const Stored<Ownership> own, group_.ownership(ReadLevel::kLocal));
  if (own.version == 0) {
    KVHOST_TRY_ASSIGN(const Roster roster, read_roster(group_));
    return check_all_registered(roster);
  }
  KVHOST_TRY(check_role(settings_, own.record));
  KVHOST_TRY_ASSIGN(const Stored<ShardMap> map,
                    group_.load<ShardMap>(shard_keys::kMap, ReadLevel::kLocal));
  return check_standing(own.record, map.record);
}

Status Membership::step(bool is_leader) {
  KVHOST_TRY(register_node(group_));
  if (!is_leader) return check_as_follower();
  KVHOST_TRY_ASSIGN(const Roster roster, read_roster(group_));
  KVHOST_TRY_ASSIGN(const Stored<Ownership> own, group_.ownership());
  if (own.version == 0) return create_record(roster);
  KVHOST_TRY(check_role(settings_, own.record));

  KVHOST_TRY_ASSIGN(const Stored<ShardMap> copy, group_.map());
  const Report report{settings_.cluster, own.record, roster.nodes, fingerprint_of(copy.record)};
  const Result<MapUpdate> update =
      settings_.is_first()
          ? directory_.take_report(report)
          : link_.call<MapUpdate>(settings_.first_shard, "report", report, kReportTimeout);
  const ShardMap& map = update && update->map ? *update->map : copy.record;
  if (map.epoch < own.record.epoch && update) {
    return {StatusCode::CONFLICT,
            "the first shard's data is older than this shard's last move; restore all shards from "
            "one set of backups"};
  }
  if (!settings_.is_first()) KVHOST_TRY(store_map(copy, map, report));
  if (!update) return update.error().with_context("cannot report to the first shard");
  KVHOST_TRY(follow_map(own, map));
  return check_all_registered(roster);
}

// A member without the service would write without the fence, so all members must have registered.
Status Membership::create_record(const Roster& roster) {
  KVHOST_TRY(check_all_registered(roster));
  Ownership own;
  own.shard = settings_.shard;
  own.group = new_group_id();
  KVHOST_TRY_ASSIGN(own.has_other_spaces, group_.has_keys());
  if (own.has_other_spaces && !settings_.is_first()) {
    return {StatusCode::CONFLICT,
            "this group has keys, so it can only be the first shard of a cluster; remove the "
            "service sharding to use them again"};
  }
  Batch batch;
  if (settings_.is_first()) {
    ShardMap map{settings_.cluster, 1, 0, {{own.shard, own.group, {}, roster.nodes}}, {}};
    for (const std::string& id : settings_.initial_shards) map.shards.push_back({id, {}, {}, {}});
    // Existing keys stay where they are until a rebalance moves them.
    own.has_other_spaces ? map.assign(SlotSet::all(), own.shard) : spread_slots(map);
    own.first_group = own.group;
    own.slots = map.shards.front().slots;
    batch.put(shard_keys::kMap, map);
  }
  // The floor makes the batch fail until every member has been upgraded.
  batch.version_floor = 1;
  KVHOST_TRY(group_.commit(batch.change({}, own)).status());
  log_.info("this group is now the shard " + own.shard + " of the cluster " + settings_.cluster);
  return {};
}

// The copy names this group's current leader even while the first shard is down.
Status Membership::store_map(const Stored<ShardMap>& before, ShardMap map, const Report& report) {
  if (map.has_member(report.ownership)) map.find(settings_.shard)->nodes = report.nodes;
  if (encode_shard_record(map) == encode_shard_record(before.record)) return {};
  return group_.commit(Batch().require(shard_keys::kMap, before.version).put(shard_keys::kMap, map))
      .status();
}

// The map was read after `own`. The write succeeds only if `own` is still current, and in that case
// both were current at the same time.
Status Membership::follow_map(const Stored<Ownership>& own, const ShardMap& map) {
  Ownership next = own.record;
  if (next.first_group.empty()) {
    next.first_group = map.shards.front().group;
    next.slots = map.find(next.shard)->slots;
    log_.info("joining the cluster " + map.cluster + " with " +
              count_text(next.slots.count(), "slot"));
  }
  // An outdated map cannot show whose slots have moved since, so every group that relies on it
  // stops.
  next.is_suspended = contradicts(next, map) || std::ranges::any_of(map.shards, &Shard::is_ahead);
  if (encode_shard_record(next) != encode_shard_record(own.record)) {
    KVHOST_TRY(group_.commit(Batch().change(own, next).erase(shard_keys::kHandover)).status());
  }
  return check_standing(next, map);
}

}  // namespace kvhost::sharding
