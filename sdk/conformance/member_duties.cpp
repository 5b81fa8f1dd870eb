#include "member_duties.hpp"

#include <algorithm>
#include <utility>
#include <vector>

namespace kvhost::conformance {
namespace {

constexpr uint64_t kBaseIncarnation = 0x9d3c'51a7'e2b4'680f;

std::vector<std::string> member_ids() { return {"node1", "node2", "node3"}; }

bool are_same_ids(const std::vector<std::string>& some, const std::vector<std::string>& others) {
  return std::is_permutation(some.begin(), some.end(), others.begin(), others.end());
}

}  // namespace

ObservedMember::ObservedMember(std::string id, bool has_base) : id_(std::move(id)) {
  current_ = this;
  machine.set_report(id_ + " start");
  if (has_base) machine.set_common_base({kBaseIncarnation, "node2", member_ids()});
  table_.apply = [](void* self, const kvh_position* first, const kvh_ordered_batch* batches,
                    uint64_t count, uint64_t stride, kvh_results_sink sink,
                    kvh_error* error) noexcept {
    if (first->index == 1 && count != 0) {
      current_->has_applied_base_ = batches->now_ms == 0 && batches->bytes.size == 0;
    }
    return current_->machine.table()->apply(self, first, batches, count, stride, sink, error);
  };
}

Status ObservedMember::attach(testing::ReplicationUnderTest& strategy) {
  testing::Component& component = strategy.component();
  KVHOST_TRY(component.start());
  kvh_error error = detail::make_error();
  return detail::read_status(
      component.table<kvh_replication>()->attach(component.self(), &table_, &error), &error);
}

std::string ObservedMember::neglected_duty(const testing::ReplicationUnderTest& strategy,
                                           const std::string& round) {
  const std::string suffix = " " + round;
  machine.set_report(id_ + suffix);
  std::vector<std::string> others = member_ids();
  std::erase(others, id_);
  if (!are_same_ids(machine.members().value_or(std::vector<std::string>()), others)) {
    return "set_members was not called with exactly the two other nodes";
  }
  const Result<StrategyView> view = strategy.view();
  if (!view) return view.error().message();
  if (view->leader.empty()) return "the view names no leader";
  if (view->membership != KVH_MEMBERSHIP_MEMBER) return "the view says that it is not a member";
  if (machine.role() != (view->leader == id_ ? KVH_ROLE_LEADER : KVH_ROLE_FOLLOWER)) {
    return "role_changed has not reported the role that fits the view's leader, " + view->leader;
  }
  std::vector<std::string> listed;
  for (const StrategyView::Peer& peer : view->peers) {
    if (!peer.is_connected || peer.address.empty()) {
      return "the view shows " + peer.id + " as not connected, or without its address";
    }
    listed.push_back(peer.id);
  }
  if (!are_same_ids(listed, others)) return "the view's peers are not the two other nodes";
  auto reports = machine.peer_reports();
  for (const std::string& other : others) {
    if (reports[other] != other + suffix) return "peer_report got no fresh report of " + other;
  }
  return {};
}

std::string ObservedMember::cluster_text(const testing::ReplicationUnderTest& strategy) const {
  const StrategyView view = strategy.view().value_or(StrategyView());
  return "the cluster \"" + view.cluster + "\", the leader " + view.leader +
         " and the incarnation " + std::to_string(machine.applied().incarnation);
}

std::optional<std::string> ObservedMember::healing_answer(const std::string& what,
                                                          const std::string& peer,
                                                          std::istream& rest) {
  bool answer = true;
  if (what == "leads") {
    answer = machine.role() == KVH_ROLE_LEADER;
  } else if (what == "corrupt") {
    machine.set_conditions(KVH_STATE_CORRUPT);
  } else if (what == "is-corrupt") {
    answer = (StateMachine(machine.table()).facts().conditions & KVH_STATE_CORRUPT) != 0;
  } else if (what == "reject") {
    machine.reject_peers({peer});
  } else if (std::string round; what == "reported" && rest >> round) {
    machine.set_report(id_ + " " + round);
    answer = machine.peer_reports()[peer] == peer + " " + round;
  } else {
    return std::nullopt;
  }
  return answer ? "1" : "0";
}

std::string ObservedMember::base_fault() const {
  if (machine.installs() != 0) return "it installed a checkpoint, although it had the common base";
  if (!has_applied_base_) return "it did not apply index 1 as an empty batch with now_ms 0";
  if (machine.applied().incarnation != kBaseIncarnation) {
    return "its positions do not have the incarnation of the common base";
  }
  return {};
}

}  // namespace kvhost::conformance
