#include "admission.hpp"

#include <algorithm>
#include <utility>

#include "kvhost/size_text.hpp"

namespace kvhost::sharding {
namespace {

// A group that serves slots although the map has never heard of it.
bool is_stray(const Topology& topology, const Attendance& group) {
  const Ownership& own = group.own();
  return group.is_live() && !topology.map.has_member(own) &&
         !contains(topology.registry.removed, own.group) &&
         (own.epoch > topology.map.epoch || !own.slots.empty());
}

void add_stray(ShardMap& map, const std::string& id, const std::string& group) {
  Shard* const known = map.find(id);
  (known != nullptr ? *known : map.shards.emplace_back(Shard{id, group, {}, {}})).is_ahead = true;
}

// A copy of the whole cluster may have a newer registry too, but it runs at other addresses.
bool knows_more(const Topology& topology, const Attendance& group) {
  const Shard* const shard = topology.map.find(group.shard());
  return group.is_live() && group.generation > topology.registry.generation && shard != nullptr &&
         (group.is_current(topology) || share_an_address(group.report.nodes, shard->nodes));
}

// A cluster that has run with other shards believes only a group that expects its first shard here.
bool is_of_older_cluster(const Attendance& group, const Topology& own, const Attendance& self) {
  const bool is_alone = own.registry.generation == 0 &&
                        std::all_of(own.map.shards.begin() + 1, own.map.shards.end(),
                                    [](const Shard& shard) { return shard.group.empty(); });
  if (own.registry.created_ms == 0) return false;
  if (!group.topology || group.topology->map.shards.empty()) {
    return is_alone && group.incarnation.empty();
  }
  return group.topology->registry.created_ms < own.registry.created_ms &&
         (is_alone || share_an_address(group.topology->map.shards[0].nodes, self.report.nodes));
}

Advice advice_for_empty_first_shard(const Attendance& self, const std::string& older) {
  Advice advice{self.shard(), {}, self.address(), true};
  advice.problem = "the group at " + self.address() +
                   " has lost the data of the first shard: " + older +
                   " of an older cluster has reported to it. Restore its backup, or give " +
                   "up the shard's keys with `" + advice.command() + "`";
  return advice;
}

// Empty if nothing is in the way.
std::string summary(const std::vector<Advice>& advice, const std::string& shard) {
  const auto own = std::ranges::find(advice, shard, &Advice::shard);
  if (own != advice.end()) return own->problem;
  if (advice.empty()) return {};
  return "it waits for " + advice[0].shard + ": " + advice[0].problem;
}

}  // namespace

bool contradicts(const Ownership& own, const ShardMap& map) {
  if (!map.has_member(own)) return !own.slots.empty();
  const SlotSet moving = map.moves.empty() ? SlotSet() : map.moves.front().slots;
  return own.slots - moving != map.find(own.shard)->slots - moving;
}

std::vector<Attendance> members_among(std::vector<Attendance> groups, const Topology& topology) {
  const ShardMap& map = topology.map;
  std::erase_if(groups, [&](const Attendance& group) {
    return group.report.cluster != map.cluster || map.find(group.shard()) == nullptr ||
           group.shard() == map.shards.front().id ||
           (!group.is_empty() && !map.has_member(group.own()));
  });
  return groups;
}

Status Admission::step(const OwnState& state, const Attendance& self) {
  KVHOST_TRY(notice_older_cluster(state, self));
  if (self.is_live()) return govern(state, self);
  return recover(state, self);
}

Status Admission::notice_older_cluster(const OwnState& state, const Attendance& self) const {
  if (!state.topology.registry.older.empty()) return {};
  const auto group = inbox_.foreigner(self.report.cluster, self.own().first_group);
  if (!group || !is_of_older_cluster(*group, state.topology, self)) return {};
  KVHOST_TRY(directory_
                 .update([&](Topology& next) {
                   next.registry.older = group->shard();
                   return Status();
                 })
                 .status());
  return state.suspend(group_, false).with_context("cannot stop for an older cluster");
}

Status Admission::govern(const OwnState& state, const Attendance& self) {
  const Topology& topology = state.topology;
  std::vector<Attendance> groups = members_among(inbox_.recent(), topology);
  if (!topology.registry.older.empty() || contradicts(self.own(), topology.map) ||
      std::ranges::any_of(topology.map.shards, &Shard::is_ahead) ||
      std::ranges::any_of(groups, [&](const auto& one) { return knows_more(topology, one); })) {
    return state.suspend(group_, false);
  }
  groups.push_back(self);
  Findings findings;
  for (const Shard& shard : topology.map.shards) {
    const Attendance* const group = choose_group(topology, groups, shard.id);
    if (group == nullptr || group->pending_grant(topology)) continue;
    if (group->is_live() && !group->is_halted) continue;
    KVHOST_TRY_ASSIGN(const bool is_written,
                      pursue(state, self, settle(topology, groups, shard.id), findings));
    if (is_written) break;
  }
  publish(std::move(findings));
  return directory_.take_attendance(self).status();
}

Status Admission::recover(const OwnState& state, const Attendance& self) {
  std::vector<Attendance> groups = inbox_.recent();
  std::erase_if(groups, [&](const Attendance& group) {
    return !check_same_cluster(state.topology.map, group.report).is_ok();
  });
  const Topology newest = newest_topology(state.remembered(), groups);
  KVHOST_TRY(show_reporters(self, newest, groups));
  // A group sends its topology once it has had an answer from this node.
  const bool has_heard_all = std::ranges::none_of(groups, [&](const Attendance& group) {
    return (!group.topology && !group.incarnation.empty()) ||
           (is_stray(newest, group) && newest.map.find(group.shard()) == nullptr);
  });
  groups = members_among(std::move(groups), newest);

  Findings findings;
  const std::string& older = state.topology.registry.older;
  for (const Attendance& group : groups) {
    const bool is_outdated = group.topology && !group.is_current(newest);
    if (is_outdated || !older.empty()) findings.to_suspend.push_back(group.incarnation);
  }
  groups.push_back(self);
  bool is_written = false;
  if (!older.empty()) {
    findings.advice = {advice_for_empty_first_shard(self, older)};
  } else if (has_heard_all) {
    KVHOST_TRY_ASSIGN(is_written,
                      pursue(state, self, settle(newest, groups, self.shard()), findings));
  }
  const std::string problem = summary(findings.advice, self.shard());
  publish(std::move(findings));
  if (is_written) return {};
  if (problem.empty())
    return {StatusCode::STARTING, "this shard waits for reports of other groups"};
  return {StatusCode::CONFLICT, "this shard is suspended: " + problem};
}

// Lets `kvctl shard status` reach the shards that report, and `kvctl shard remove` name them.
Status Admission::show_reporters(const Attendance& self, const Topology& newest,
                                 const std::vector<Attendance>& groups) const {
  // A copy that a live shard has reached by accident must not learn where that shard is.
  const bool is_expected = newest.registry.seat_of(self.shard()).confirmed == self.incarnation ||
                           share_an_address(newest.map.shards[0].nodes, self.report.nodes);
  const auto show = [&](Topology& next) {
    for (const Shard& shard : newest.map.shards) {
      if (next.map.find(shard.id) == nullptr && !contains(next.registry.removed, shard.group)) {
        add_stray(next.map, shard.id, shard.group);
      }
    }
    for (const Attendance& group : groups) {
      if (is_stray(next, group) && is_stray(newest, group)) {
        add_stray(next.map, group.shard(), group.own().group);
      }
    }
    for (Shard& shard : next.map.shards) {
      const Attendance* const group =
          shard.id == self.shard() ? &self : choose_group(newest, groups, shard.id);
      if (group == nullptr || group->is_empty() || (group->is_live() && !is_expected)) continue;
      shard.nodes = group->report.nodes;
    }
    return Status();
  };
  return directory_.update(show).status();
}

Result<bool> Admission::pursue(const OwnState& state, const Attendance& self, Settlement settlement,
                               Findings& findings) const {
  for (Advice& advice : settlement.obstacles) {
    if (std::ranges::count(findings.advice, advice.shard, &Advice::shard) != 0) continue;
    findings.advice.push_back(std::move(advice));
  }
  std::ranges::copy(settlement.to_suspend, std::back_inserter(findings.to_suspend));
  if (contains(settlement.to_suspend, self.incarnation)) KVHOST_TRY(state.suspend(group_, false));
  if (!settlement.obstacles.empty() || !settlement.to_suspend.empty()) return false;
  // The predecessor, or a shard that the map does not know, may be about to report.
  if (settlement.changes_an_incarnation && !inbox_.has_listened()) return false;
  std::ranges::copy(settlement.to_halt, std::back_inserter(findings.to_halt));
  if (contains(settlement.to_halt, self.incarnation)) KVHOST_TRY(state.halt(group_));
  if (!settlement.to_halt.empty()) return false;
  if (!self.is_live()) {
    std::vector<Attendance> parties;
    parties.reserve(settlement.parties.size());
    for (const Party& party : settlement.parties) parties.push_back(*party.group);
    KVHOST_TRY(users_.gather(parties));
  }

  Batch batch;
  Topology& next = settlement.topology;
  if (const std::optional<Grant> grant = self.pending_grant(next)) {
    state.apply(batch, *grant, self.own().first_group, self.own().group, group_.now_ms());
    next.registry.add_seat(self.shard()).grant.reset();
  } else {
    batch.require(shard_keys::kOwnership, state.own.version);
  }
  KVHOST_TRY(group_.commit(state.store(batch, next)).status());
  for (const Party& party : settlement.parties) {
    if (party.group->is_live()) continue;
    log_.info("admitted the group at " + party.group->address() + " as " + party.group->shard() +
              " with " + count_text(party.slots.count(), "slot"));
  }
  findings = {};
  return true;
}

Result<Verdict> Admission::answer(const OwnState& state, const Attendance& group) const {
  const Topology& topology = state.topology;
  const Ownership& own = state.own.record;
  KVHOST_TRY(check_same_cluster(topology.map, group.report));
  if (state.standing.is_replaced && topology.registry.seat_of(own.shard).confirmed.empty()) {
    return Status(StatusCode::STARTING, "the first shard at this address has been replaced");
  }
  if (own.is_suspended) return provisional_verdict(group);
  if (is_stray(topology, group)) {
    const auto add = [&](Topology& next) {
      add_stray(next.map, group.shard(), group.own().group);
      return Status();
    };
    KVHOST_TRY(directory_.update(add).status());
    return Verdict{Verdict::Kind::kWait, "the first shard's data is older than this shard"};
  }
  if (group.is_live() && group.generation > topology.registry.generation) {
    return Status(StatusCode::STARTING, "the first shard at this address is outdated");
  }
  if (group.is_empty() && topology.map.find(group.shard()) == nullptr) {
    return Status(StatusCode::CONFLICT,
                  group.shard() + " is not a member of the cluster; add it with `kvctl shard add`");
  }
  // A removed group receives the map, from which it learns that it must not serve.
  if (group.pending_grant(topology) || topology.map.has_removed(group.own())) {
    return Verdict{Verdict::Kind::kCurrent, {}, topology};
  }
  if (!group.is_live()) return provisional_verdict(group);
  if (!group.is_current(topology)) return Verdict{Verdict::Kind::kReplaced};
  KVHOST_TRY_ASSIGN(Topology next, directory_.take_attendance(group));
  Verdict verdict = provisional_verdict(group);
  if (verdict.kind != Verdict::Kind::kWait || group.is_halted) return verdict;
  if (next.fingerprint() == group.report.known_map) return Verdict{Verdict::Kind::kCurrent};
  return Verdict{Verdict::Kind::kCurrent, {}, std::move(next)};
}

Verdict Admission::provisional_verdict(const Attendance& group) const {
  const std::lock_guard lock(mutex_);
  Verdict verdict{Verdict::Kind::kWait, summary(findings_.advice, group.shard())};
  if (!group.is_live()) return verdict;
  if (contains(findings_.to_halt, group.incarnation)) verdict.kind = Verdict::Kind::kHalt;
  if (contains(findings_.to_suspend, group.incarnation)) verdict.kind = Verdict::Kind::kSuspend;
  return verdict;
}

std::vector<Advice> Admission::advice() const {
  const std::lock_guard lock(mutex_);
  return findings_.advice;
}

void Admission::publish(Findings findings) {
  const std::lock_guard lock(mutex_);
  findings_ = std::move(findings);
}

}  // namespace kvhost::sharding
