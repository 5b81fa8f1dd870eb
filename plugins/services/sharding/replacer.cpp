#include "replacer.hpp"

#include <algorithm>
#include <utility>

#include "admission.hpp"
#include "inquiry.hpp"

namespace kvhost::sharding {
namespace {

Names addresses_in(const std::vector<Shard>& shards) {
  Names all;
  for (const Shard& shard : shards) {
    std::ranges::copy(shard.addresses("tcp"), std::back_inserter(all));
  }
  return all;
}

// The record of an empty first shard that takes over an older cluster. Whatever it has stored as a
// cluster of its own is deleted, or lies in the slots that the operator has given up.
Ownership heir_of(const Topology& topology, Ownership own) {
  own.group = own.first_group = topology.map.shards.front().group;
  own.is_suspended = true;
  own.slots = {};
  own.moving = SlotSet::all();
  own.stage = MoveStage::kDropping;
  own.epoch = 0;
  return own;
}

// `groups` includes the first shard.
ReplacementPlan foresee(Topology topology, std::vector<Attendance> groups, Attendance successor) {
  topology.registry.add_seat(successor.shard()).confirmed = successor.incarnation;
  successor.report.ownership.is_suspended = !successor.is_empty();
  std::erase_if(groups, [&](const Attendance& one) { return one.shard() == successor.shard(); });
  groups.push_back(successor);
  const Settlement settlement = settle(topology, groups, successor.shard());
  const SlotSet slots = std::ranges::find(settlement.parties, &groups.back(), &Party::group)->slots;
  const Ownership& own = successor.own();
  const SlotSet has = complete_slots(own);
  const SlotSet stale = slots & (own.stage == MoveStage::kSealed ? has | own.moving : has);
  return {successor.incarnation, stale, slots - stale, own.slots - slots};
}

Status check_can_succeed(const Topology& topology, const Attendance& successor) {
  KVHOST_TRY(check_same_cluster(topology.map, successor.report));
  if (topology.map.find(successor.shard()) == nullptr ||
      topology.map.has_removed(successor.own())) {
    return {StatusCode::INVALID_ARGUMENT,
            "that group is not a member of the cluster; start it with empty data directories, and "
            "use `kvctl shard add` if the cluster has no " +
                successor.shard()};
  }
  if (!successor.is_live() || !successor.is_current(topology)) return {};
  return {StatusCode::CONFLICT, "that group already serves as " + successor.shard()};
}

}  // namespace

std::vector<Attendance> Replacer::find_groups(const Attendance& self,
                                              const Names& addresses) const {
  std::vector<Attendance> groups;
  Names asked = tcp_addresses(self.report.nodes);
  const auto add = [&](Attendance group) {
    std::ranges::copy(tcp_addresses(group.report.nodes), std::back_inserter(asked));
    const auto is_same = [&](const Attendance& one) {
      return one.incarnation == group.incarnation && one.shard() == group.shard();
    };
    if (group.report.cluster != settings_.cluster || is_same(self)) return;
    if (std::ranges::none_of(groups, is_same)) groups.push_back(std::move(group));
  };
  for (const std::string& address : addresses) {
    if (contains(asked, address)) continue;
    asked.push_back(address);
    if (Result<Attendance> group = inquire(settings_, {address})) add(std::move(*group));
  }
  for (Attendance& group : inbox_.recent()) add(std::move(group));
  return groups;
}

Result<std::optional<Topology>> Replacer::find_inheritance(
    const OwnState& state, const std::vector<Attendance>& groups) const {
  std::optional<Topology> newest;
  for (const Attendance& group : groups) {
    if (group.is_empty() || group.own().first_group == state.own.record.first_group ||
        !group.topology || group.topology->map.shards.empty() ||
        group.topology->map.shards.front().id != settings_.shard) {
      continue;
    }
    if (!newest || newest->is_older_than(*group.topology)) newest = group.topology;
  }
  if (!newest || !state.topology.registry.older.empty()) return newest;
  KVHOST_TRY_ASSIGN(const bool has_keys, group_.has_keys());
  if (!has_keys) return newest;
  return Status(StatusCode::CONFLICT,
                "that group is the first shard of another cluster and has keys; start it with "
                "empty data directories");
}

Status Replacer::check_is_stopped(const Topology& topology, const Attendance& successor,
                                  std::vector<Attendance> groups) const {
  std::ranges::move(find_groups(successor, topology.map.find(successor.shard())->addresses("tcp")),
                    std::back_inserter(groups));
  for (const Attendance& group : groups) {
    if (group.shard() != successor.shard() || group.incarnation == successor.incarnation ||
        !group.is_live() || !topology.map.has_member(group.own())) {
      continue;
    }
    return {StatusCode::CONFLICT, "the old group of " + group.shard() + " still answers at " +
                                      group.address() + "; stop all its nodes first"};
  }
  return {};
}

Result<ReplacementPlan> Replacer::run(const Replacement& order) const {
  KVHOST_TRY_ASSIGN(const OwnState state, OwnState::load(group_));
  KVHOST_TRY_ASSIGN(const Roster roster, read_roster(group_));
  if (state.registry_version == 0) {
    return Status(StatusCode::NOT_SUPPORTED,
                  "the first shard is not ready for this command; upgrade and start all its nodes");
  }
  Attendance self = state.attendance(settings_.cluster, roster);
  const bool is_self = order.shard == settings_.shard;
  Result<Attendance> successor = inquire(settings_, {order.endpoint});
  if (!successor) return successor.error().with_context("cannot reach " + order.endpoint);
  if (successor->shard() != order.shard ||
      is_self != (successor->incarnation == self.incarnation)) {
    return Status(StatusCode::INVALID_ARGUMENT, "the group at " + order.endpoint +
                                                    " is set up as " + successor->shard() +
                                                    ", not as " + order.shard);
  }

  Names peers;
  if (is_self) {
    peers = addresses_in(state.remembered().map.shards);
    std::ranges::copy(order.peers, std::back_inserter(peers));
  }
  std::vector<Attendance> groups = find_groups(self, peers);
  std::optional<Topology> inheritance;
  if (is_self) {
    KVHOST_TRY_ASSIGN(inheritance, find_inheritance(state, groups));
    if (inheritance) self.report.ownership = heir_of(*inheritance, self.own());
    successor = self;
  }
  std::erase_if(groups, [&](const Attendance& group) {
    return !group.is_empty() && group.own().first_group != self.own().first_group;
  });
  const Topology topology = inheritance      ? *inheritance
                            : self.is_live() ? state.topology
                                             : newest_topology(state.remembered(), groups);
  KVHOST_TRY(check_can_succeed(topology, *successor));
  KVHOST_TRY(check_is_stopped(topology, *successor, groups));
  groups = members_among(std::move(groups), topology);
  groups.push_back(self);
  ReplacementPlan plan = foresee(topology, groups, *successor);
  if ((inheritance || successor->is_empty()) && !plan.empty.empty() && !order.accepts_data_loss) {
    return Status(StatusCode::INVALID_ARGUMENT,
                  "the group at " + order.endpoint + " is empty, so the keys of the slots " +
                      plan.empty.to_string() +
                      " would be lost, and the cluster's stored users would replace the group's "
                      "own; restore a backup, or add --accept-data-loss");
  }
  if (order.is_dry_run) return plan;

  const auto confirm = [&](Topology& next) {
    next.registry.add_seat(order.shard).confirmed = successor->incarnation;
    if (is_self) next.registry.older.clear();
    return Status();
  };
  if (inheritance) {
    KVHOST_TRY(users_.inherit(groups));
    KVHOST_TRY(confirm(*inheritance));
    KVHOST_TRY(state.fence(group_, self.own(), std::move(*inheritance)));
  } else {
    KVHOST_TRY(directory_.update(confirm).status());
  }
  groups.back() = *successor;
  for (const Attendance& group : groups) {
    if (is_self ? group.shard() == order.shard : group.incarnation != plan.incarnation) continue;
    introduce(settings_, tcp_addresses(group.report.nodes), tcp_addresses(self.report.nodes));
  }
  return plan;
}

}  // namespace kvhost::sharding
