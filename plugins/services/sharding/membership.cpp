#include "membership.hpp"

#include <algorithm>
#include <iterator>
#include <random>
#include <utility>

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

Status check_standing(const Ownership& own, const ShardMap& map, bool is_replaced) {
  if (map.has_removed(own)) return {StatusCode::CONFLICT, own.removed_text()};
  if (!own.is_suspended) return {};
  return {StatusCode::CONFLICT,
          is_replaced ? "this shard is suspended, because another group has replaced it; stop its "
                        "nodes, or bring it back with `kvctl shard replace`"
                      : "this shard is suspended until the first shard admits it; see `kvctl shard "
                        "status`"};
}

Status check_drill(const Settings& settings, const OwnState& state, const NodeStatus& status) {
  if (state.standing.is_drill && !settings.is_drill) {
    return {StatusCode::CONFIG_ERROR,
            "this copy has served a drill, so it cannot join its cluster; set the option drill, or "
            "restore the backup again"};
  }
  if (!settings.is_drill || state.standing.is_drill || state.own.record.is_suspended ||
      state.predates(status)) {
    return {};
  }
  return {StatusCode::CONFIG_ERROR,
          "the option drill is for a restored copy, but this group is a part of its cluster"};
}

}  // namespace

Status Membership::check_configuration() const {
  const Result<ShardNode> node = group_.own_node();
  if (node.status().code() == StatusCode::CONFIG_ERROR) return node.error();
  const Result<OwnState> state = OwnState::load(group_, ReadLevel::kLocal);
  const Result<NodeStatus> status = group_.status();
  if (!state || state->own.version == 0) return {};
  KVHOST_TRY(check_role(settings_, state->own.record));
  return status ? check_drill(settings_, *state, *status) : Status();
}

Names Membership::first_shard(const ShardMap& map) const {
  Names all = role_.lead(group_.now());
  for (const Names& more : {map.shards.empty() ? Names() : map.shards.front().addresses("tcp"),
                            settings_.first_shard}) {
    std::ranges::copy_if(more, std::back_inserter(all),
                         [&](const std::string& one) { return !contains(all, one); });
  }
  return all;
}

Status Membership::check_as_follower() const {
  KVHOST_TRY_ASSIGN(const OwnState state, OwnState::load(group_, ReadLevel::kLocal));
  if (state.own.version == 0) {
    KVHOST_TRY_ASSIGN(const Roster roster, read_roster(group_));
    return check_all_registered(roster);
  }
  KVHOST_TRY(check_role(settings_, state.own.record));
  return check_standing(state.own.record, state.topology.map, state.standing.is_replaced);
}

Status Membership::step() {
  KVHOST_TRY(register_node(group_));
  if (!role_.is_leader) {
    awaits_upgrade_ = false;
    admission_.forget();
    return check_as_follower();
  }
  KVHOST_TRY_ASSIGN(const Roster roster, read_roster(group_));
  KVHOST_TRY_ASSIGN(const OwnState state, OwnState::load(group_));
  if (state.own.version == 0) return create_record(roster);
  const Ownership& own = state.own.record;
  KVHOST_TRY(check_role(settings_, own));
  if (state.predates(roster.status)) return {StatusCode::STARTING, "the group has been restored"};
  if (settings_.is_drill) {
    return own.is_suspended ? state.begin_drill(group_, roster) : Status();
  }
  const bool is_upgraded = roster.is_upgraded || state.registry_version != 0;
  // The members of a restored group get some time to say which release they run.
  if (!is_upgraded && own.is_suspended && !inbox_.has_listened()) return {};
  awaits_upgrade_ = !is_upgraded;
  KVHOST_TRY(!is_upgraded           ? follow_map(state, roster)
             : settings_.is_first() ? lead_cluster(state, roster)
                                    : attend(state, roster));
  return check_all_registered(roster);
}

// A member without the service would write without the fence, so all members must have registered.
Status Membership::create_record(const Roster& roster) {
  KVHOST_TRY(check_all_registered(roster));
  if (settings_.is_drill) {
    return {StatusCode::CONFLICT, "the option drill is for a restored copy, but this group is new"};
  }
  Ownership own;
  own.shard = settings_.shard;
  own.group = new_group_id();
  KVHOST_TRY_ASSIGN(own.has_other_spaces, group_.has_keys());
  if (own.has_other_spaces && !settings_.is_first()) {
    return {StatusCode::CONFLICT,
            "this group has keys, so it can only be the first shard of a cluster; remove the "
            "service sharding to use them again"};
  }
  if (!settings_.is_first()) KVHOST_TRY(users_.check_has_none());
  Batch batch;
  if (settings_.is_first()) {
    // Without keys, it may be a first shard that has lost its data. Its old shards will report.
    if (!own.has_other_spaces && settings_.serves_all() && !inbox_.has_listened()) return {};
    ShardMap map{settings_.cluster, 1, 0, {{own.shard, own.group, {}, roster.nodes}}, {}};
    for (const std::string& id : settings_.initial_shards) map.shards.push_back({id, {}, {}, {}});
    // Existing keys stay where they are until a rebalance moves them.
    own.has_other_spaces ? map.assign(SlotSet::all(), own.shard) : spread_slots(map);
    own.first_group = own.group;
    own.slots = map.shards.front().slots;
    batch.put(shard_keys::kMap, map);
    if (roster.is_upgraded) {
      Registry registry{0, group_.now_ms(), {{own.shard, roster.status.incarnation}}, {}, {}, {}};
      if (const auto older = inbox_.foreigner(settings_.cluster, {}))
        registry.older = older->shard();
      own.is_suspended =
          !registry.older.empty() || (!own.has_other_spaces && !settings_.serves_all());
      batch.put(kRegistryKey, registry);
    }
  }
  // The floor makes the batch fail until every member has been upgraded.
  batch.version_floor = 1;
  KVHOST_TRY(group_.commit(batch.change({}, own)).status());
  log_.info("this group is now the shard " + own.shard + " of the cluster " + settings_.cluster);
  return {};
}

Status Membership::lead_cluster(const OwnState& state, const Roster& roster) {
  if (!role_.is_cleared) return {};
  const Attendance self = state.attendance(settings_.cluster, roster);
  if (state.registry_version != 0) return admission_.step(state, self);
  const auto create = [&](Topology& next) {
    next.registry.add_seat(self.shard()).incarnation = self.is_live() ? self.incarnation : "";
    return Status();
  };
  return directory_.update(create).status();
}

Status Membership::attend(const OwnState& state, const Roster& roster) {
  Attendance self = state.attendance(settings_.cluster, roster);
  if (role_.is_acknowledged) self.topology.reset();
  Result<Verdict> verdict =
      link_.call<Verdict>(first_shard(state.topology.map), "attend", self, kReportTimeout);
  role_.is_acknowledged = verdict && verdict->kind == Verdict::Kind::kCurrent;
  if (role_.is_acknowledged) {
    return follow_topology(state, self, std::move(verdict->topology).value_or(state.topology));
  }
  // A first shard that waits for other shards has no map to send yet.
  if (verdict) role_.set_lead(role_.lead(group_.now()), group_.now());
  // The node that has answered may belong to a copy of the first shard.
  if (verdict || verdict.error().code() == StatusCode::CONFLICT) link_.rewind();
  if (verdict.status().code() == StatusCode::NOT_SUPPORTED && state.registry_version == 0) {
    return follow_map(state, roster);
  }
  if (self.is_live()) KVHOST_TRY(store_copy(state, state.topology, self.report));
  if (self.is_replaced) return check_standing(self.own(), state.topology.map, true);
  const std::string standing = self.own().is_suspended ? "this shard is suspended"
                               : self.is_empty()       ? "this shard has not joined its cluster"
                                                       : "this shard cannot move slots";
  if (!verdict) {
    return verdict.error().with_context((self.own().is_suspended ? standing + ", and " : "") +
                                        "cannot report to the first shard");
  }
  if (verdict->kind == Verdict::Kind::kHalt) KVHOST_TRY(state.halt(group_));
  if (verdict->kind >= Verdict::Kind::kSuspend) {
    return state.suspend(group_, verdict->kind == Verdict::Kind::kReplaced);
  }
  if (verdict->problem.empty())
    return {StatusCode::STARTING, "this shard waits for the first shard"};
  return {StatusCode::CONFLICT, standing + ": " + verdict->problem};
}

// The topology was read after the ownership record. A write succeeds only if that record is still
// current, and in that case both were current at the same time.
Status Membership::follow_topology(const OwnState& state, const Attendance& self,
                                   Topology topology) {
  if (topology.map.epoch < self.own().epoch) {
    return {StatusCode::CONFLICT, "the first shard's data is older than this shard's last move"};
  }
  if (const std::optional<Grant> grant = self.pending_grant(topology)) {
    if (!self.is_live()) KVHOST_TRY(users_.join(first_shard(topology.map), self.own()));
    Batch batch;
    state.apply(batch, *grant, topology.map.shards.front().group,
                topology.map.find(self.shard())->group, group_.now_ms());
    KVHOST_TRY(store_copy(state, std::move(topology), self.report, std::move(batch)));
    log_.info("serving " + count_text(grant->slots.count(), "slot") + " of the cluster " +
              settings_.cluster);
    return {};
  }
  KVHOST_TRY(store_copy(state, topology, self.report));
  if (contradicts(self.own(), topology.map)) KVHOST_TRY(state.suspend(group_, false));
  return check_standing(self.own(), topology.map, self.is_replaced);
}

// The copy names this group's current leader even while the first shard is down.
Status Membership::store_copy(const OwnState& state, Topology topology, const Report& report,
                              Batch batch) {
  ShardMap& map = topology.map;
  if (map.has_member(report.ownership)) map.find(settings_.shard)->nodes = report.nodes;
  if (batch.records.empty() &&
      encode_shard_record(topology) == encode_shard_record(state.topology)) {
    return {};
  }
  return group_.commit(state.store(batch, topology)).status();
}

Status Membership::follow_map(const OwnState& state, const Roster& roster) {
  const Stored<Ownership>& own = state.own;
  const ShardMap& copy = state.topology.map;
  const Report report{settings_.cluster, own.record, roster.nodes, fingerprint_of(copy)};
  const Result<MapUpdate> update =
      settings_.is_first()
          ? directory_.take_report(report)
          : link_.call<MapUpdate>(first_shard(copy), "report", report, kReportTimeout);
  const ShardMap& map = update && update->map ? *update->map : copy;
  if (map.epoch < own.record.epoch && update) {
    return {StatusCode::CONFLICT,
            "the first shard's data is older than this shard's last move; restore all shards from "
            "one set of backups"};
  }
  if (!settings_.is_first()) KVHOST_TRY(store_copy(state, {map, {}}, report));
  if (!update) return update.error().with_context("cannot report to the first shard");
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
    Batch batch;
    batch.change(own, next).erase(kStandingKey).erase(shard_keys::kHandover);
    KVHOST_TRY(group_.commit(batch).status());
  }
  if (!next.is_suspended || map.has_removed(next)) return check_standing(next, map, false);
  return {StatusCode::CONFLICT,
          "this shard is suspended, because its data or the first shard's is older than a move; "
          "restore all shards from one set of backups"};
}

}  // namespace kvhost::sharding
