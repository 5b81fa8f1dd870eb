#include "directory.hpp"

#include <map>
#include <set>

#include "inquiry.hpp"
#include "kvhost/shell_text.hpp"
#include "kvhost/size_text.hpp"
#include "link.hpp"
#include "own_state.hpp"
#include "planner.hpp"

namespace kvhost::sharding {
namespace {

constexpr int kMostMapAttempts = 10;
constexpr std::chrono::milliseconds kDescribeTimeout{2000};

Status conflict(std::string text) { return {StatusCode::CONFLICT, std::move(text)}; }

Status check_known(const ShardMap& map, const std::string& id) {
  if (map.find(id) != nullptr) return {};
  std::string text = "the cluster has no shard \"" + id.substr(0, 100) + "\"; its shards are";
  for (const Shard& shard : map.shards)
    (text += &shard == map.shards.data() ? " " : ", ") += shard.id;
  return {StatusCode::INVALID_ARGUMENT, text};
}

Status check_no_move(const ShardMap& map) {
  if (map.moves.empty()) return {};
  const SlotMove& move = map.moves.front();
  return conflict("the slots " + move.slots.to_string() + " are already moving from " + move.from +
                  " to " + move.to + "; use `kvctl shard wait` or `kvctl shard cancel`");
}

void follow_move(ShardMap& map, const Ownership& source) {
  if (map.moves.empty()) return;
  const SlotMove& move = map.moves.front();
  const bool is_over = source.stage == MoveStage::kIdle;
  if (move.from != source.shard || move.epoch != source.epoch ||
      (!is_over && source.stage != MoveStage::kCleaning)) {
    return;
  }
  if ((source.slots & move.slots).empty()) map.assign(move.slots, move.to);
  if (!is_over) return;
  map.moves.erase(map.moves.begin());
  map.is_cancelled = false;
}

Status cancel_moves(ShardMap& map) {
  if (map.moves.empty()) return conflict("no slots are moving");
  map.moves.resize(1);
  map.is_cancelled = true;
  return {};
}

Status record_report(ShardMap& map, const Report& report) {
  const Ownership& own = report.ownership;
  KVHOST_TRY(check_same_cluster(map, report));
  const bool has_joined = !own.first_group.empty();
  Shard* shard = map.find(own.shard);
  if (shard == nullptr && has_joined && own.epoch > map.epoch) {
    // The map was restored from a backup that predates this group.
    shard = &map.shards.emplace_back(Shard{own.shard, {}, {}, {}});
  }
  if (shard != nullptr && shard->group.empty()) shard->group = own.group;
  if (!map.has_member(own)) {
    // A removed group receives the map, from which it learns that it must not serve.
    if (has_joined) return {};
    return conflict(shard == nullptr
                        ? own.shard +
                              " is not a member of the cluster; add it with `kvctl shard add`"
                        : "another group has joined as " + own.shard +
                              "; if this group has lost its data, restore its backup");
  }
  // Nobody is redirected to a group before it has taken its slots.
  if (has_joined) shard->nodes = report.nodes;
  shard->is_ahead = own.epoch > map.epoch;
  follow_move(map, own);
  return {};
}

}  // namespace

Status check_same_cluster(const ShardMap& map, const Report& report) {
  const Ownership& own = report.ownership;
  if (report.cluster != map.cluster) {
    return conflict("the group " + own.shard + " belongs to the cluster \"" + report.cluster +
                    "\", not to \"" + map.cluster + "\"");
  }
  if (own.first_group.empty() || own.first_group == map.shards.front().group) return {};
  if (own.first_group == own.group) {
    return conflict(
        "the group " + own.shard +
        " lacks the option first_shard, so it has formed another cluster; export any "
        "keys that it has, set the option, and start the group again with empty data directories");
  }
  return conflict("the group " + own.shard + " belongs to another cluster with the name \"" +
                  map.cluster + "\", or the first shard has lost its data");
}

Result<Topology> Directory::update(const std::function<Status(Topology&)>& change) const {
  if (!settings_.is_first()) {
    return conflict("this node belongs to " + settings_.shard +
                    ", which is not the first shard; correct the option first_shard");
  }
  for (int attempt = 1;; ++attempt) {
    KVHOST_TRY_ASSIGN(const OwnState before, OwnState::load(group_));
    if (before.map_version == 0) {
      return Status(StatusCode::STARTING, "the first shard has not created the map yet");
    }
    Topology next = before.topology;
    KVHOST_TRY(change(next));
    if (encode_shard_record(next) == encode_shard_record(before.topology)) return next;
    // A restored map must not come to look newer than the other shards' copies.
    if (!before.own.record.is_suspended) ++next.map.revision;
    Batch batch;
    const Result<uint64_t> written = group_.commit(before.store(batch, next));
    if (written) return next;
    if (written.error().code() != StatusCode::CONDITION_FAILED || attempt == kMostMapAttempts) {
      return written.error();
    }
  }
}

Result<MapUpdate> Directory::take_report(const Report& report) const {
  KVHOST_TRY_ASSIGN(Topology topology,
                    update([&](Topology& next) { return record_report(next.map, report); }));
  if (fingerprint_of(topology.map) == report.known_map) return MapUpdate();
  return MapUpdate{std::move(topology.map)};
}

Result<Topology> Directory::take_attendance(const Attendance& group) const {
  return update([&](Topology& next) -> Status {
    if (!group.is_current(next)) return conflict("another group has just taken its place");
    Seat& seat = next.registry.add_seat(group.shard());
    if (seat.grant && seat.grant->version >= group.version) return {};
    // A group that serves is not replaced, and it has applied its grant.
    seat = {group.shard(), group.incarnation};
    return record_report(next.map, group.report);
  });
}

Result<Report> Directory::describe(const std::vector<std::string>& endpoints) const {
  return Link(settings_).call<Report>(endpoints, "describe", false, kDescribeTimeout);
}

Status Directory::add(Topology& topology, const std::string& endpoint) const {
  ShardMap& map = topology.map;
  const Result<Report> report = describe({endpoint});
  if (!report) return report.error().with_context("cannot add " + endpoint);
  KVHOST_TRY(check_same_cluster(map, *report));
  const Ownership& own = report->ownership;
  if (const Shard* const known = map.find(own.shard)) {
    if (known->group == own.group || known->group.empty()) return {};
    return conflict("the cluster already has another group with the id " + own.shard +
                    "; to let this one take its place, use `kvctl shard replace`");
  }
  if (!own.slots.empty() || own.epoch > map.epoch) {
    return conflict("the group " + own.shard + " has slots that this cluster did not give it");
  }
  map.shards.push_back({own.shard, own.group, {}, report->nodes});
  std::erase(topology.registry.removed, own.group);
  return {};
}

Status Directory::remove(Topology& topology, const std::string& id, bool is_suspended) const {
  ShardMap& map = topology.map;
  KVHOST_TRY(check_known(map, id));
  if (id == map.shards.front().id) {
    return conflict(id + " is the first shard and holds the map, so it cannot be removed");
  }
  if (const uint32_t slots = map.find(id)->slots.count(); slots != 0) {
    return conflict(id + " owns " + count_text(slots, "slot") +
                    "; move them away with `kvctl shard rebalance --without " + shell_word(id) +
                    "`");
  }
  if (!is_suspended) KVHOST_TRY(check_no_move(map));
  if (map.find(id)->is_ahead && describe(map.find(id)->addresses("tcp"))) {
    return conflict(id +
                    " has newer data than the first shard, and still serves it; to give that "
                    "data up, stop its nodes before you remove it");
  }
  Registry& registry = topology.registry;
  if (!registry.seats.empty()) {
    registry.removed.push_back(map.find(id)->group);
    std::erase_if(registry.seats, [&](const Seat& seat) { return seat.shard == id; });
    if (!is_suspended) ++registry.generation;
  }
  std::erase_if(map.shards, [&](const Shard& shard) { return shard.id == id; });
  return {};
}

// It assumes that the keys spread evenly over the slots. A shard of an older release is not
// checked.
Status Directory::check_space(const ShardMap& map) const {
  const auto ask = [&](const std::string& id) {
    return inquire(settings_, map.find(id)->addresses("tcp"));
  };
  std::map<std::string, uint64_t> needs;
  for (const SlotMove& move : map.moves) {
    const uint64_t bytes = ask(move.from).value_or(Attendance()).table_bytes;
    needs[move.to] += bytes / map.find(move.from)->slots.count() * move.slots.count();
  }
  for (const auto& [id, bytes] : needs) {
    const Result<Attendance> target = ask(id);
    if (!target || target->usable_bytes > bytes) continue;
    return {StatusCode::NO_SPACE, "nothing was moved, because " + id + " would get about " +
                                      rounded_size_text(bytes) + ", and its disk can spare " +
                                      rounded_size_text(target->usable_bytes) +
                                      "; free some space, or move fewer slots"};
  }
  return {};
}

Status Directory::plan(ShardMap& map, const Order& order) const {
  KVHOST_TRY(check_no_move(map));
  if (order.action == "move" || !order.shard.empty()) KVHOST_TRY(check_known(map, order.shard));
  if (order.action == "rebalance" && !order.shard.empty() && map.shards.size() == 1) {
    return conflict(order.shard + " is the only shard");
  }
  if (std::ranges::any_of(map.shards, &Shard::is_ahead)) {
    return conflict("the first shard's data is older than a move; see `kvctl shard status`");
  }
  map.moves = order.action == "move" ? plan_move(map, order.slots, order.shard)
                                     : plan_rebalance(map, order.shard);
  std::set<std::string> parties;
  for (SlotMove& move : map.moves) {
    move.epoch = ++map.epoch;
    parties.insert({move.from, move.to});
  }
  for (const std::string& id : parties) {
    const Shard& shard = *map.find(id);
    const Result<Report> report = describe(shard.addresses("tcp"));
    if (!report)
      return report.error().with_context("nothing was moved, because " + id + " is unreachable");
    if (report->ownership.group != shard.group || report->ownership.served() != shard.slots) {
      return conflict("nothing was moved, because " + id +
                      " does not serve the slots that the map gives it; see `kvctl shard status`");
    }
  }
  map.bytes_per_second = order.bytes_per_second;
  return check_space(map);
}

Result<ShardMap> Directory::execute(const Order& order) const {
  KVHOST_TRY_ASSIGN(const Stored<Ownership> own, group_.ownership());
  const auto change = [&](Topology& next) -> Status {
    if (order.action == "remove") return remove(next, order.shard, own.record.is_suspended);
    if (own.record.is_suspended) {
      return conflict("the first shard is suspended; see `kvctl shard status`");
    }
    if (order.action == "move" || order.action == "rebalance") return plan(next.map, order);
    if (order.action == "add") return add(next, order.endpoint);
    if (order.action == "cancel") return cancel_moves(next.map);
    return {StatusCode::NOT_SUPPORTED, "the first shard does not know this command; upgrade it"};
  };
  KVHOST_TRY_ASSIGN(Topology topology, update(change));
  return std::move(topology.map);
}

}  // namespace kvhost::sharding
