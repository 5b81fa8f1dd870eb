#include "cluster/replacement_plan.hpp"

#include <algorithm>
#include <utility>

#include "kvhost/address.hpp"
#include "kvhost/assert.hpp"
#include "kvhost/shell_text.hpp"

namespace kvhost::kvctl {
namespace {

using Action = ReplacementStep::Action;

// A member as the leader lists it.
struct Seat {
  std::string id;
  std::string address = {};
  std::string problem = {};
  bool is_voter = true;
  bool stays_learner = false;
  bool is_connected = true;  // to the leader
  bool is_seen = false;      // by any member that serves
  bool is_corrupt = false;
  uint64_t match_index = 0;
  const Member* node = nullptr;  // null unless the member answers kvctl with its own data directory

  bool is_healthy() const { return !is_corrupt && (is_connected || is_seen || node != nullptr); }
};

uint64_t term_of(const Member& member) { return member.view().term.value_or(0); }

Seat seat_of(const support::ViewPeer& peer, const std::vector<Member>& members) {
  Seat seat{.id = peer.id,
            .address = peer.address,
            .problem = peer.problem,
            .is_voter = peer.is_voter(),
            .stays_learner = peer.vote == "never",
            .is_connected = peer.connected != false,
            .match_index = peer.match_index};
  for (const Member& member : members) {
    if (!member.reached()) continue;
    for (const auto* const view : member.peers()) {
      // A follower that never met the member accepts a wiped node under its id.
      if (seat.is_voter && !view->is_voter()) continue;
      seat.is_seen = seat.is_seen || (view->id == seat.id && view->connected == true &&
                                      member.view().obstacle.empty());
    }
    if (member.node() != seat.id) continue;
    // A wiped node answers under the member's id, but has another identity.
    if (member.view().instance != peer.instance) continue;
    seat.node = &member;
    seat.is_corrupt = !member.view().corruption.empty() || member.view().has_failed == true;
    if (const auto& disk = member.status.disk) {
      seat.is_corrupt = seat.is_corrupt || disk->is_withdrawn || !disk->refused_by.empty();
    }
  }
  return seat;
}

// A leader that listens on all interfaces may not know the address at which its peers reach it.
std::string address_of_leader(const Member& leader, const std::vector<Member>& members) {
  for (const Member& member : members) {
    for (const support::ViewPeer& peer : member.view().peers) {
      if (peer.id == leader.node()) return peer.address;
    }
  }
  return leader.view().address;
}

struct Roster {
  Roster(const Member& source, const std::vector<Member>& members) : leader(&source) {
    seats.push_back({.id = source.node(),
                     .address = address_of_leader(source, members),
                     .is_corrupt = !source.view().corruption.empty(),
                     .node = &source});
    for (const auto* const peer : source.peers()) {
      seats.push_back(seat_of(*peer, members));
    }
  }

  const Seat* find(const std::string& id) const {
    const auto at = std::ranges::find(seats, id, &Seat::id);
    return at == seats.end() ? nullptr : &*at;
  }
  template <typename Predicate>
  std::string ids(Predicate is_wanted) const {
    std::string text;
    for (const Seat& seat : seats) {
      if (is_wanted(seat)) text += (text.empty() ? "" : ", ") + seat.id;
    }
    return text;
  }
  std::string faulty_ids() const {
    return ids([](const Seat& seat) { return !seat.is_connected || seat.is_corrupt; });
  }
  int64_t voters() const { return std::ranges::count_if(seats, &Seat::is_voter); }
  bool is_quorum_fixed() const { return leader->view().write_quorum != 0; }
  int64_t quorum() const {
    return is_quorum_fixed() ? static_cast<int64_t>(leader->view().write_quorum) : voters() / 2 + 1;
  }
  bool is_lowered_without(const Seat& seat) const {
    return seat.is_voter && !is_quorum_fixed() && voters() % 2 == 0;
  }
  bool has_quorum_without(const Seat* leaving) const {
    return !leader->view().lacks_quorum && std::ranges::count_if(seats, [&](const Seat& seat) {
                                             return &seat != leaving && seat.is_voter &&
                                                    seat.is_connected && !seat.is_corrupt;
                                           }) >= quorum();
  }

  const Member* leader;
  std::vector<Seat> seats;
};

// A deposed leader may still claim its role.
const Member* newest_leader(const std::vector<Member>& members) {
  const Member* found = nullptr;
  for (const Member& member : members) {
    if (!member.reached() || member.role() != "leader") continue;
    if (found == nullptr || term_of(member) > term_of(*found)) {
      found = &member;
    }
  }
  return found;
}

std::string way_out_of_lost_quorum(const Member& witness) {
  return std::string("Start the members that are down. If their data is lost, run ") +
         (witness.elects() ? "`kvctl cluster recover DATA_DIR` on a stopped survivor"
                           : "`kvctl cluster promote NODE --force` for a survivor") +
         ", which may lose acknowledged writes";
}

Result<ReplacementStep> step_without_leader(const std::vector<Member>& members) {
  const auto witness = std::ranges::find_if(members, &Member::reached);
  if (witness == members.end()) return nobody_answers(members);
  if (witness->strategy() == "none") return nobody_replicates();
  const std::string promotion =
      witness->elects() ? "" : "Run `kvctl cluster promote NODE` if enough members remain. ";
  Status obstacle(StatusCode::NO_QUORUM,
                  "the cluster has no leader. " + promotion + way_out_of_lost_quorum(*witness));
  for (const Member& member : members) {
    if (member.leader().empty()) continue;
    obstacle = {StatusCode::CONNECTION_FAILED, "the leader, " + member.leader() +
                                                   ", does not answer. Add its tcp transport to "
                                                   "--endpoint, or run kvctl on its machine"};
  }
  return ReplacementStep{.action = Action::kLookAgain, .obstacle = std::move(obstacle)};
}

// The members prefer the address in their `peers` to the one that `cluster add` gives them.
Status check_address(const Roster& roster, const Replacement& state) {
  for (const Seat& seat : roster.seats) {
    const auto listed = Address::parse(seat.address);
    if (!listed || listed->host.empty() || listed->host == "0.0.0.0" || listed->host == "::")
      continue;
    if (seat.id == state.new_id && seat.address != state.address) {
      return {StatusCode::INVALID_ARGUMENT,
              "the members know " + seat.id + " at " + seat.address + ", not at " + state.address +
                  (state.old_id == state.new_id
                       ? ". A node at another address needs an unused id: pass it with --with"
                       : ". If their address is wrong, run `kvctl cluster remove " +
                             shell_word(seat.id) + "` and repeat this command")};
    }
    if (seat.id != state.new_id && seat.id != state.old_id && seat.address == state.address) {
      return {StatusCode::INVALID_ARGUMENT, state.address + " is the address of " + seat.id};
    }
  }
  return {};
}

Status check_is_replaceable(const Roster& roster, const Seat& old, const Replacement& state) {
  if (old.stays_learner) {
    return {StatusCode::NOT_SUPPORTED,
            old.id + " is a learner, which counts in no quorum. Run `kvctl cluster remove " +
                shell_word(old.id) + "`, and then `kvctl cluster add` with --learner"};
  }
  if (old.is_healthy()) {
    return Status(StatusCode::CONFLICT,
                  old.id +
                      " is running and reports no corruption. To replace it anyway, stop it first")
        .with_reason(kMemberIsHealthy);
  }
  if (old.node == roster.leader) {
    return {StatusCode::CONFLICT,
            old.id + " is the leader. Run `kvctl cluster transfer-leader NODE` first"};
  }
  const bool must_leave_first = state.old_id == state.new_id || old.address == state.address;
  if (roster.is_lowered_without(old) && must_leave_first && roster.has_quorum_without(&old)) {
    return {StatusCode::CONFLICT,
            "removing " + old.id + " first would lower the write quorum from " +
                std::to_string(roster.quorum()) + " to " + std::to_string(roster.quorum() - 1) +
                ". Give the new node another id and address, so that it can join first"};
  }
  return {};
}

// Without the old member, the cluster must look as an interrupted replacement leaves it. Otherwise
// the id is mistyped, or it belongs to another shard.
Status check_has_vacancy(const Roster& roster, const Replacement& state) {
  if (roster.is_quorum_fixed() ? roster.faulty_ids().empty() : roster.voters() % 2 == 0) return {};
  const std::string shard = roster.leader->status.shard.value_or("");
  return {StatusCode::INVALID_ARGUMENT,
          state.old_id + " is not a member; the members" + (shard.empty() ? "" : " of " + shard) +
              " are " + roster.ids([](const Seat&) { return true; }) +
              (shard.empty() ? ". To grow the cluster, run `kvctl cluster add`"
                             : ". For another shard, pass --shard")};
}

bool has_caught_up(const Roster& roster, const Seat& seat, Replacement& state) {
  if (!seat.is_voter || !seat.is_connected || seat.is_corrupt) return false;
  if (!state.goal_index) state.goal_index = roster.leader->view().commit_index.value_or(0);
  if (seat.node == nullptr) return seat.match_index >= *state.goal_index;
  return seat.node->applied_index() >= *state.goal_index && seat.node->view().obstacle.empty();
}

// Returns null if the old member has left.
const Seat* find_old(const Roster& roster, Replacement& state) {
  const Seat* const seat = state.is_old_gone ? nullptr : roster.find(state.old_id);
  // Under the same id, a node that is receiving its copy is already the new member.
  const bool is_successor = seat != nullptr && state.old_id == state.new_id && !seat->is_voter &&
                            !seat->stays_learner && seat->is_connected;
  state.is_old_gone = seat == nullptr || is_successor;
  state.is_old_seen = state.is_old_seen || !state.is_old_gone;
  return state.is_old_gone ? nullptr : seat;
}

}  // namespace

Result<ReplacementStep> plan_replacement(const std::vector<Member>& members, Replacement& state) {
  const Member* const leader = newest_leader(members);
  if (leader == nullptr) return step_without_leader(members);
  const Roster roster(*leader, members);
  const Seat* const old = find_old(roster, state);
  const Seat* const found = roster.find(state.new_id);
  const Seat* const successor = found == old ? nullptr : found;
  if (successor != nullptr && successor->stays_learner) {
    return Status(StatusCode::CONFLICT,
                  state.new_id +
                      " is a learner, which never gets a vote. Run `kvctl cluster remove " +
                      shell_word(state.new_id) +
                      "`, restart it with an empty data directory, and repeat this command");
  }
  if (successor != nullptr && !successor->is_voter) state.was_new_joining = true;
  KVHOST_TRY(check_address(roster, state));
  if (old != nullptr) {
    const Status refusal = check_is_replaceable(roster, *old, state);
    // The members need a moment to notice that a member has died.
    if (!refusal && old->is_healthy() && old->node == nullptr) {
      return ReplacementStep{Action::kLookAgain, leader, refusal};
    }
    KVHOST_TRY(refusal);
  } else if (successor == nullptr && !state.is_old_seen) {
    KVHOST_TRY(check_has_vacancy(roster, state));
  }
  if (!roster.has_quorum_without(old)) {
    return ReplacementStep{
        Action::kLookAgain,
        leader,
        {StatusCode::NO_QUORUM, "the healthy members do not form a write quorum of " +
                                    std::to_string(roster.quorum()) + " (down or corrupt: " +
                                    roster.faulty_ids() + "). " + way_out_of_lost_quorum(*leader)}};
  }
  const bool is_copying = successor != nullptr && !has_caught_up(roster, *successor, state);
  if (old != nullptr && !roster.is_lowered_without(*old) && !is_copying) {
    KVHOST_ASSERT(!old->is_healthy(), "only a faulty member is removed");
    return ReplacementStep{Action::kRemove, leader};
  }
  if (successor == nullptr) return ReplacementStep{Action::kAdd, leader};
  if (is_copying) {
    return ReplacementStep{
        Action::kAwaitCopy, leader, {}, successor->problem, successor->is_connected};
  }
  if (old == nullptr) return ReplacementStep{Action::kFinish, leader};
  return Status(StatusCode::CONFLICT,
                state.new_id + " is already a member, and removing " + old->id +
                    " would lower the write quorum. To shrink the cluster, run `kvctl cluster "
                    "remove " +
                    old->id + "`");
}

}  // namespace kvhost::kvctl
