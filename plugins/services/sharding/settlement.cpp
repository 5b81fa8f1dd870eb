#include "settlement.hpp"

#include <algorithm>
#include <functional>
#include <tuple>

#include "kvhost/assert.hpp"
#include "kvhost/shell_text.hpp"
#include "own_state.hpp"

namespace kvhost::sharding {
namespace {

// The old first shard may have counted on, unknown to all others. Its successor skips that far.
constexpr uint64_t kSuccessionGap = 1000;

// It takes a place in the map that no group has had.
bool is_new_member(const Topology& topology, const Attendance& group) {
  const Shard& shard = *topology.map.find(group.shard());
  return group.is_empty() && (shard.group.empty() || shard.group == group.own().group) &&
         topology.registry.seat_of(shard.id).incarnation.empty();
}

bool is_retired(const Topology& topology, const Attendance& group) {
  const bool is_first = group.shard() == topology.map.shards.front().id;
  return contains(topology.registry.retired, group.incarnation) ||
         (group.is_replaced && (is_first || !group.is_current(topology)));
}

class Settler {
 public:
  Settler(const Topology& topology, const std::vector<Attendance>& groups)
      : before_(topology), map_(topology.map), groups_(groups), result_{topology} {}

  Settlement run(const std::string& shard) {
    gather(shard);
    divide();
    for (const Party& party : result_.parties) evaluate(party);
    write_topology();
    return std::move(result_);
  }

 private:
  const Attendance* group_of(const std::string& shard) const {
    return choose_group(before_, groups_, shard);
  }
  bool serves(const Attendance& group) const {
    return group.is_live() && group.is_current(before_);
  }
  bool moves(const std::string& shard) const {
    return !map_.moves.empty() && (map_.moves[0].from == shard || map_.moves[0].to == shard);
  }

  // Whether the slots of one of the two shards could end up with the other.
  bool are_linked(const Shard& one, const Shard& other) const {
    const auto has_keys_of = [&](const Shard& holder, const Shard& owner) {
      const Attendance* const copy = group_of(holder.id);
      const Attendance* const original = group_of(owner.id);
      return copy != nullptr && !serves(*copy) && (original == nullptr || !serves(*original)) &&
             !(complete_slots(copy->own()) & owner.slots).empty();
    };
    return (moves(one.id) && moves(other.id)) || has_keys_of(one, other) || has_keys_of(other, one);
  }

  void gather(const std::string& shard) {
    const Attendance* const first = group_of(map_.shards.front().id);
    is_recovery_ = first == nullptr || !serves(*first);
    is_first_restored_ = is_recovery_ && first != nullptr &&
                         before_.registry.seat_of(first->shard()).incarnation != first->incarnation;
    std::vector<const Shard*> shards = {map_.find(shard)};
    for (std::size_t i = 0; i < shards.size(); ++i) {
      for (const Shard& other : map_.shards) {
        const bool is_new = std::ranges::find(shards, &other) == shards.end();
        if (is_new && (is_recovery_ || are_linked(*shards[i], other))) shards.push_back(&other);
      }
    }
    if (is_recovery_) pool_ = SlotSet::all();
    for (const Shard* const one : shards) {
      pool_ = pool_ | one->slots;
      ends_move_ = ends_move_ || is_recovery_ || moves(one->id);
      if (const Attendance* const group = group_of(one->id)) {
        result_.parties.push_back({group});
      } else {
        result_.obstacles.push_back(advice_for_silence(*one));
        is_complete_ = false;
      }
    }
  }

  static Advice advice_for_silence(const Shard& shard) {
    if (shard.group.empty())
      return {shard.id, "it has not joined the cluster yet; start its nodes"};
    return {
        shard.id,
        "it does not report to the first shard; start its nodes, and check their option "
        "first_shard. If its data is lost, restore its backup or start an empty group, and run "
        "`kvctl shard replace " +
            shell_word(shard.id) + " --with HOST:PORT`" +
            (shard.slots.empty() ? ", or `kvctl shard remove " + shell_word(shard.id) + "`" : "")};
  }

  // Of two groups that both have a slot, the one with the higher epoch has had it later. Within one
  // move, that is the target, which is idle again once it has the slots.
  static auto recency(const Party& party) {
    const Ownership& own = party.group->own();
    return std::pair(own.epoch, own.stage == MoveStage::kIdle);
  }

  void divide() {
    std::vector<Party>& parties = result_.parties;
    std::ranges::stable_sort(parties, std::greater(), recency);
    SlotSet taken;
    for (Party& party : parties) {
      if (!serves(*party.group)) continue;
      party.slots = party.group->own().slots;
      if (!(party.slots & taken).empty()) result_.to_suspend.push_back(party.group->incarnation);
      taken = taken | party.slots;
    }
    const auto offer = [&](const std::function<SlotSet(const Attendance&)>& claim) {
      for (Party& party : parties) {
        const SlotSet won = (claim(*party.group) & pool_) - taken;
        party.slots = party.slots | won;
        taken = taken | won;
      }
    };
    offer([](const Attendance& group) { return complete_slots(group.own()); });
    // A sealed import lacks at most the last changes.
    offer([](const Attendance& group) {
      return group.own().stage == MoveStage::kSealed ? group.own().moving : SlotSet();
    });
    // Nobody has the keys of the rest. They go to a group for which the operator accepts the loss.
    offer([&](const Attendance& group) {
      return serves(group) ? SlotSet() : map_.find(group.shard())->slots - handed_over();
    });
    offer([&](const Attendance& group) {
      const bool is_target = moves(group.shard()) && map_.moves[0].to == group.shard();
      return is_target && !serves(group) ? handed_over() : SlotSet();
    });
    if (!is_complete_) return;
    offer([&](const Attendance& group) { return serves(group) ? SlotSet() : pool_; });
    offer([&](const Attendance& group) { return map_.find(group.shard())->slots; });
    KVHOST_ASSERT((pool_ - taken).empty(), "a settlement leaves slots without an owner");
  }

  // The slots of the running move, if its source has given them away for good.
  SlotSet handed_over() const {
    const Attendance* const source = map_.moves.empty() ? nullptr : group_of(map_.moves[0].from);
    if (source == nullptr || source->own().epoch != map_.moves[0].epoch) return {};
    return map_.moves[0].slots - complete_slots(source->own());
  }

  // The source has released slots that the target's record has never been ready to take.
  bool disagrees_with_peer(const Attendance& group) const {
    return std::ranges::any_of(result_.parties, [&](const Party& party) {
      const Ownership& source = party.group->own();
      if (source.stage != MoveStage::kReleased || (party.slots & source.moving).empty() ||
          (group.shard() != source.shard && group.shard() != source.peer)) {
        return false;
      }
      const Attendance* const target = group_of(source.peer);
      return target != nullptr &&
             (target->own().epoch != source.epoch || target->own().stage != MoveStage::kSealed);
    });
  }

  bool is_outdated(const Party& party) const {
    const Ownership& own = party.group->own();
    const SlotSet moving = map_.moves.empty() ? SlotSet() : map_.moves[0].slots;
    return (party.slots != own.slots && party.slots != complete_slots(own)) ||
           party.slots - moving != map_.find(own.shard)->slots - moving ||
           disagrees_with_peer(*party.group);
  }

  bool runs_elsewhere(const Attendance& group) const {
    if (before_.registry.seat_of(group.shard()).incarnation == group.incarnation ||
        share_an_address(group.report.nodes, map_.find(group.shard())->nodes)) {
      return false;
    }
    if (group.shard() != map_.shards.front().id) return !is_first_restored_;
    // A whole set of backups may be restored anywhere.
    return std::ranges::any_of(result_.parties,
                               [&](const Party& party) { return serves(*party.group); });
  }

  // Empty if the group may be admitted without the operator.
  std::string doubt_about(const Party& party) const {
    const Attendance& group = *party.group;
    const auto is_rival = [&](const Attendance& other) {
      return &other != &group && other.shard() == group.shard();
    };
    if (is_retired(before_, group)) return "has been replaced; stop it, or bring it back";
    if (std::ranges::any_of(groups_, is_rival) &&
        before_.registry.seat_of(group.shard()).incarnation != group.incarnation) {
      return "is not the only one that reports as this shard; stop the others, or choose it";
    }
    if (is_new_member(before_, group)) return {};
    if (group.is_empty()) return "is empty; restore its backup, or give up the shard's keys";
    // Which slots it gets is known only when all parties have reported.
    if (is_complete_ && is_outdated(party)) {
      return "has data that is older than a move, or does not match the other shards; restore "
             "matching backups, or admit it";
    }
    if (runs_elsewhere(group))
      return "has been restored at other addresses. If the old group has only stopped, start its "
             "nodes, because this one lacks the later writes. If it is lost, admit this one";
    return {};
  }

  void evaluate(const Party& party) {
    const Attendance& group = *party.group;
    const Seat seat = before_.registry.seat_of(group.shard());
    const bool is_busy = group.own().stage != MoveStage::kIdle || moves(seat.shard);
    if (group.incarnation.empty() && (is_busy || !seat.incarnation.empty())) {
      result_.obstacles.push_back({seat.shard, "it runs an older release; upgrade its nodes"});
    } else if (group.pending_grant(before_) && !is_recovery_) {
      result_.obstacles.push_back({seat.shard, "it is being admitted"});
    } else if (group.is_live() && !serves(group)) {
      result_.to_suspend.push_back(group.incarnation);
    } else if (group.is_live()) {
      if (!group.is_halted && !group.incarnation.empty())
        result_.to_halt.push_back(group.incarnation);
    } else if (seat.confirmed.empty() || seat.confirmed != group.incarnation) {
      Advice advice{seat.shard, doubt_about(party), group.address(), group.is_empty()};
      if (advice.problem.empty()) return;
      advice.problem = "the group at " + group.address() + " " + advice.problem + " with `" +
                       advice.command() + "`";
      result_.obstacles.push_back(std::move(advice));
    }
  }

  void write_topology() {
    ShardMap& map = result_.topology.map;
    Registry& registry = result_.topology.registry;
    for (const Party& party : result_.parties) {
      const Attendance& group = *party.group;
      map.epoch = std::max(map.epoch, group.own().epoch);
      registry.generation = std::max(registry.generation, group.generation);
      // The planned moves were computed from the old slots.
      if (party.slots != map_.find(group.shard())->slots && !map.moves.empty()) map.moves.resize(1);
      map.assign(party.slots, group.shard());
    }
    const uint64_t gap = is_first_restored_ ? kSuccessionGap : 0;
    registry.generation += 1 + gap;
    map.revision += 1 + gap;
    map.epoch += gap;
    if (ends_move_) {
      map.moves.clear();
      map.is_cancelled = false;
    }
    const uint64_t closed_epoch = map.moves.empty() ? map.epoch : map.moves[0].epoch - 1;
    for (const Party& party : result_.parties) {
      seat(*party.group, {party.group->version, party.slots, closed_epoch});
    }
  }

  void seat(const Attendance& group, const Grant& grant) {
    Registry& registry = result_.topology.registry;
    Shard& shard = *result_.topology.map.find(group.shard());
    const bool is_new = is_new_member(before_, group);
    shard.is_ahead = false;
    if (shard.group.empty()) shard.group = group.own().group;
    // Nobody is redirected to a new shard before it has taken its slots.
    if (!is_new) shard.nodes = group.report.nodes;
    if (group.incarnation.empty()) return;
    Seat& seat = registry.add_seat(shard.id);
    if (seat.incarnation != group.incarnation && !serves(group) && !is_new) {
      result_.changes_an_incarnation = true;
      Names gone = group.ancestors;
      gone.push_back(seat.incarnation);
      for (const std::string& one : gone) {
        if (!one.empty() && !contains(registry.retired, one)) registry.retired.push_back(one);
      }
      std::erase(registry.retired, group.incarnation);
    }
    seat = {shard.id, group.incarnation, {}, grant};
  }

  const Topology& before_;
  const ShardMap& map_;
  const std::vector<Attendance>& groups_;
  Settlement result_;
  SlotSet pool_;  // the slots that the parties divide
  bool is_recovery_ = false;
  bool is_first_restored_ = false;
  bool ends_move_ = false;
  bool is_complete_ = true;
};

}  // namespace

std::string Advice::command() const {
  if (successor.empty()) return {};
  return "kvctl shard replace " + shell_word(shard) + " --with " + shell_word(successor) +
         (loses_data ? " --accept-data-loss" : "");
}

const Attendance* choose_group(const Topology& topology, const std::vector<Attendance>& groups,
                               const std::string& shard) {
  const Seat seat = topology.registry.seat_of(shard);
  const auto rank = [&](const Attendance& group) {
    const bool is_seated = group.is_current(topology);
    return std::tuple(is_seated && group.is_live(),
                      !seat.confirmed.empty() && seat.confirmed == group.incarnation, is_seated,
                      !is_retired(topology, group), !group.is_empty());
  };
  const Attendance* best = nullptr;
  for (const Attendance& group : groups) {
    if (group.shard() == shard && (best == nullptr || rank(*best) < rank(group))) best = &group;
  }
  return best;
}

Topology newest_topology(const Topology& own, const std::vector<Attendance>& groups) {
  Topology newest = own;
  for (const Attendance& group : groups) {
    if (group.is_empty() || !group.topology || group.topology->map.shards.empty()) continue;
    if (newest.is_older_than(*group.topology)) newest = *group.topology;
  }
  Registry& registry = newest.registry;
  for (Seat& seat : registry.seats) seat.confirmed.clear();
  for (const Seat& seat : own.registry.seats) {
    if (!seat.confirmed.empty()) registry.add_seat(seat.shard).confirmed = seat.confirmed;
  }
  for (const Shard& shard : own.map.shards) {
    if (shard.is_ahead && newest.map.find(shard.id) == nullptr) newest.map.shards.push_back(shard);
  }
  for (const std::string& group : own.registry.removed) {
    // The group may have been added again since the backup.
    const auto is_back = [&](const Attendance& one) { return one.own().group == group; };
    if (contains(registry.removed, group) || std::ranges::any_of(groups, is_back)) continue;
    std::erase_if(newest.map.shards, [&](const Shard& shard) { return shard.group == group; });
    registry.removed.push_back(group);
  }
  return newest;
}

Settlement settle(const Topology& topology, const std::vector<Attendance>& groups,
                  const std::string& shard) {
  KVHOST_ASSERT(topology.map.find(shard) != nullptr, "a settlement is about an unknown shard");
  return Settler(topology, groups).run(shard);
}

}  // namespace kvhost::sharding
