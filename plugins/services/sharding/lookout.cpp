#include "lookout.hpp"

#include <algorithm>
#include <vector>

#include "inquiry.hpp"

namespace kvhost::sharding {
namespace {

constexpr std::chrono::seconds kLongestInquiry{3};
constexpr std::chrono::seconds kWatchInterval{1};

std::string hold_text(const Settings& settings, const char* state) {
  return "the shard " + settings.shard + " " + state + "; see `kvctl shard status`";
}

}  // namespace

Lookout::Lookout(const Settings& settings, const Group& group, const Inbox& inbox, Role& role,
                 bool is_starting)
    : settings_(settings), group_(group), inbox_(inbox), role_(role), must_ask_(is_starting) {
  is_serving_all_ = !is_starting;
  group_.set_hold(is_starting ? hold_text(settings_, "is asking the other shards") : "");
}

Status Lookout::step() {
  if (started_at_ == Clock::time_point()) started_at_ = group_.now();
  if (!role_.is_cleared) return clear();
  if (!role_.is_leader || settings_.is_drill || group_.now() < next_watch_) return {};
  next_watch_ = group_.now() + kWatchInterval;
  return keep_watch();
}

Status Lookout::clear() {
  KVHOST_TRY_ASSIGN(const OwnState state, OwnState::load(group_, ReadLevel::kLocal));
  if (state.own.version == 0) return wait_for_record();
  KVHOST_TRY_ASSIGN(const NodeStatus status, group_.status());
  const Ownership& own = state.own.record;
  if (state.predates(status)) {
    group_.set_hold(hold_text(settings_, "is suspended, because it has been restored"));
    return state.fence(group_, own, state.remembered());
  }
  if (!own.is_suspended && !own.first_group.empty() && !settings_.is_drill) {
    if (must_ask_ && !is_replaced_ && !ask_at_start(state, status.incarnation)) return {};
    if (is_replaced_) return give_way(state);
  }
  is_replaced_ = false;
  group_.set_hold({});
  role_.is_cleared = true;
  return {};
}

// The record will come from a running group or from a restored one, so there is nobody to ask.
Status Lookout::wait_for_record() {
  must_ask_ = false;
  if (!settings_.serves_all()) {
    group_.set_hold(hold_text(settings_, "has not joined its cluster yet"));
    return {};
  }
  if (is_serving_all_) return {};
  KVHOST_TRY_ASSIGN(const Page keys, group_.read_rows(SlotSet::all(), {}, true, 1));
  if (keys.rows.empty()) {
    // It may be a first shard that has lost its data, or a member that is about to get a copy.
    if (group_.now() < started_at_ + kQuietTime || inbox_.foreigner(settings_.cluster, {}))
      return {};
    if (const auto own = group_.ownership(); !own || own->version != 0) return {};
  }
  is_serving_all_ = true;
  group_.set_hold({});
  return {};
}

bool Lookout::ask_at_start(const OwnState& state, const std::string& incarnation) {
  const Clock::time_point deadline = started_at_ + kLongestInquiry;
  bool is_alone = true;
  bool has_answer = false;
  for (const Shard& shard : state.topology.map.shards) {
    if (shard.id == settings_.shard || shard.nodes.empty()) continue;
    if (group_.now() >= deadline) return true;
    is_alone = false;
    const Result<Attendance> answer = ask(shard, state, incarnation);
    has_answer = has_answer || answer || answer.error().code() == StatusCode::NOT_SUPPORTED;
    const bool is_first = &shard == state.topology.map.shards.data();
    if (is_replaced_ || (is_first && answer && answer->is_live() && !answer->is_starting)) break;
  }
  return is_alone || has_answer;
}

Result<Attendance> Lookout::ask(const Shard& shard, const OwnState& state,
                                const std::string& incarnation) {
  KVHOST_TRY_ASSIGN(Attendance answer, inquire(settings_, shard.addresses("tcp")));
  const Ownership& own = state.own.record;
  if (answer.own().first_group != own.first_group || !answer.topology ||
      answer.topology->map.shards.empty()) {
    return Status(StatusCode::CONFLICT, "the address leads to another cluster");
  }
  const Topology& known = *answer.topology;
  if (known.registry.generation > state.topology.registry.generation) {
    const Seat seat = known.registry.seat_of(own.shard);
    is_replaced_ = is_replaced_ || (!seat.incarnation.empty() && seat.incarnation != incarnation) ||
                   (contains(known.registry.removed, own.group) && !own.slots.empty());
  }
  // What the operator has named counts for more.
  if (answer.is_live() && state.topology.is_older_than(known) && role_.lead(group_.now()).empty()) {
    role_.set_lead(known.map.shards.front().addresses("tcp"), group_.now());
  }
  return answer;
}

Status Lookout::give_way(const OwnState& state) {
  role_.is_cleared = false;
  group_.set_hold(hold_text(settings_, "is suspended, because it has been replaced"));
  return state.suspend(group_, true);
}

Status Lookout::keep_watch() {
  if (role_.is_acknowledged) return {};
  KVHOST_TRY_ASSIGN(const OwnState state, OwnState::load(group_, ReadLevel::kLocal));
  const std::vector<Attendance> reporters = inbox_.recent();
  std::vector<Shard> silent = state.remembered().map.shards;
  std::erase_if(silent, [&](const Shard& shard) {
    return shard.id == settings_.shard ||
           std::ranges::count(reporters, shard.id, &Attendance::shard) != 0;
  });
  if (silent.empty()) return {};
  KVHOST_TRY_ASSIGN(const Roster roster, read_roster(group_));
  const std::string& incarnation = roster.status.incarnation;
  const Shard& shard = silent[turn_++ % silent.size()];
  const bool is_expected =
      state.own.record.is_suspended
          ? state.topology.registry.seat_of(settings_.shard).confirmed == incarnation
          : ask(shard, state, incarnation).has_value();
  if (is_replaced_) return give_way(state);
  // The shard may know only members that the first shard has lost.
  if (is_expected && settings_.is_first()) {
    introduce(settings_, shard.addresses("tcp"), tcp_addresses(roster.nodes));
  }
  return {};
}

}  // namespace kvhost::sharding
