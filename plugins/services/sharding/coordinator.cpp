#include "coordinator.hpp"

#include <algorithm>
#include <iterator>

#include "importer.hpp"
#include "inquiry.hpp"

namespace kvhost::sharding {
namespace {

constexpr std::chrono::milliseconds kOrderTimeout{30'000};

template <typename Request, typename Handle>
Result<std::string> answer_with(std::string_view op, std::string_view body, Handle handle) {
  KVHOST_TRY_ASSIGN(Request request, decode_shard_record<Request>(body, op));
  KVHOST_TRY_ASSIGN(const auto reply, handle(std::move(request)));
  return encode_shard_record(reply);
}

Status drill_refusal() {
  return {StatusCode::CONFLICT, "the group is a copy for a drill, and has no other shards"};
}

Status not_ready_for_reports() { return {StatusCode::STARTING, "the first shard is starting"}; }

}  // namespace

Coordinator::Coordinator(const Context& context, const Settings& settings, const Group& group,
                         Worker& moving, bool is_starting)
    : settings_(settings),
      group_(group),
      admission_(context.log(), group, directory_, inbox_, users_),
      membership_(context.log(), settings, group, directory_, admission_, inbox_, users_, role_),
      lookout_(settings, group, inbox_, role_, is_starting),
      mover_(context, settings, group, moving, role_) {}

void Coordinator::set_leader(bool is_leader) {
  if (is_leader && !role_.is_leader) inbox_.restart();
  role_.is_leader = is_leader;
}

Status Coordinator::check_is_leader() const {
  if (role_.is_leader) return {};
  return {StatusCode::NOT_LEADER, "no node that answers is its leader"};
}

Status Coordinator::check_is_first() const {
  if (settings_.is_first()) return {};
  // The caller goes on to its next address.
  return {StatusCode::UNKNOWN_ROUTE, "this node belongs to " + settings_.shard +
                                         ", which is not the first shard; correct the option "
                                         "first_shard"};
}

Result<Attendance> Coordinator::describe(ReadLevel level) const {
  KVHOST_TRY_ASSIGN(const OwnState state, OwnState::load(group_, level));
  if (state.own.version == 0) {
    return Status(StatusCode::STARTING,
                  "the group is not ready; all its nodes must run, and it must have no keys. An "
                  "empty group with bootstrap = \"existing\" needs `kvctl cluster form`");
  }
  KVHOST_TRY_ASSIGN(const Roster roster, read_roster(group_));
  Attendance self = state.attendance(settings_.cluster, roster);
  self.is_starting = !role_.is_cleared;
  self.usable_bytes = check_headroom(group_).is_ok() ? group_.disk().usable_bytes() : 0;
  return self;
}

// From a group with a member of an older release.
Result<MapUpdate> Coordinator::take_report(const Report& report) {
  KVHOST_TRY(check_is_first());
  inbox_.put({report, {}});
  KVHOST_TRY_ASSIGN(const OwnState state, OwnState::load(group_));
  if (!role_.is_cleared) return not_ready_for_reports();
  if (state.registry_version == 0) {
    if (state.own.record.is_suspended && !membership_.awaits_upgrade()) {
      return not_ready_for_reports();
    }
    return directory_.take_report(report);
  }
  KVHOST_TRY(check_is_leader());
  if (state.own.record.is_suspended) {
    return Status(StatusCode::CONFLICT, "it is suspended; see `kvctl shard status`");
  }
  if (state.topology.registry.seat_of(report.ownership.shard).incarnation.empty()) {
    return directory_.take_report(report);
  }
  return Status(StatusCode::CONFLICT,
                "this shard has run a newer release before; upgrade all its nodes");
}

Result<Verdict> Coordinator::take_attendance(const Attendance& group) {
  KVHOST_TRY(check_is_first());
  inbox_.put(group);
  KVHOST_TRY(check_is_leader());
  KVHOST_TRY_ASSIGN(const OwnState state, OwnState::load(group_));
  if (!role_.is_cleared) return not_ready_for_reports();
  if (state.registry_version != 0) return admission_.answer(state, group);
  if (!membership_.awaits_upgrade()) return not_ready_for_reports();
  return Status(StatusCode::NOT_SUPPORTED, "a member runs an older release; upgrade it");
}

Result<std::string> Coordinator::answer(std::string_view op, std::string_view body) {
  if (settings_.is_drill) return drill_refusal();
  if (op == "describe") {
    return answer_with<bool>(op, body, [&](bool) -> Result<Report> {
      KVHOST_TRY_ASSIGN(Attendance self, describe(ReadLevel::kLinearizable));
      return std::move(self.report);
    });
  }
  if (op == "inquire") {
    return answer_with<Inquiry>(op, body, [&](Inquiry one) {
      if (!one.first_shard.empty()) role_.set_lead(std::move(one.first_shard), group_.now());
      return describe(ReadLevel::kLocal);
    });
  }
  if (op == "report") {
    return answer_with<Report>(op, body, [&](const Report& one) { return take_report(one); });
  }
  if (op == "attend") {
    return answer_with<Attendance>(op, body,
                                   [&](const Attendance& one) { return take_attendance(one); });
  }
  if (op == UsersCopy::kOp || op == UsersCopy::kKeptOp) {
    return answer_with<std::string>(op, body, [&](const std::string& known) {
      return op == UsersCopy::kOp ? hand_out_users(known) : users_.answer_kept(known);
    });
  }
  if (op == "order") {
    return answer_with<Order>(op, body, [&](const Order& one) { return directory_.execute(one); });
  }
  if (op != "replace" && op != "import" && op != "restart" && op != "copy" && op != "seal" &&
      op != "activate") {
    return Status(StatusCode::NOT_SUPPORTED, "this node does not know the message; upgrade it");
  }
  // Clients are redirected to the leader, so the leader must be the first to know of an activation.
  KVHOST_TRY(check_is_leader());
  if (!role_.is_cleared) return Status(StatusCode::STARTING, "it is starting");
  if (op == "replace") {
    KVHOST_TRY(check_is_first());
    return answer_with<Replacement>(op, body,
                                    [&](const Replacement& one) { return replacer_.run(one); });
  }
  return answer_with<ImportStep>(
      op, body, [&](ImportStep step) { return run_import_step(group_, op, std::move(step)); });
}

// Only the leader answers, because it must learn that a shard has other users.
Result<std::string> Coordinator::hand_out_users(const std::string& fingerprint) {
  KVHOST_TRY(check_is_first());
  KVHOST_TRY(check_is_leader());
  if (!role_.is_cleared) return not_ready_for_reports();
  KVHOST_TRY_ASSIGN(const Stored<Ownership> own, group_.ownership(ReadLevel::kLinearizable));
  return users_.answer(fingerprint, own.record);
}

Status Coordinator::gather_users() {
  KVHOST_TRY_ASSIGN(const Stored<Ownership> own, group_.ownership(ReadLevel::kLocal));
  if (own.version != 0) KVHOST_TRY(users_.record_change());
  if (!users_.take_difference()) return {};
  KVHOST_TRY_ASSIGN(const OwnState state, OwnState::load(group_));
  std::vector<Attendance> groups = inbox_.recent();
  std::erase_if(groups, [&](const Attendance& group) {
    return !group.is_live() || !group.is_current(state.topology);
  });
  return users_.gather(groups);
}

Status Coordinator::copy_users() {
  if (!role_.is_leader || settings_.is_drill) return {};
  if (settings_.is_first()) return gather_users();
  KVHOST_TRY_ASSIGN(const Stored<ShardMap> map, group_.map());
  KVHOST_TRY_ASSIGN(const Stored<Ownership> own, group_.ownership(ReadLevel::kLinearizable));
  // Until the group is a shard, its users are its own.
  if (own.version == 0) return {};
  return users_.follow(membership_.first_shard(map.record), own.record);
}

Status Coordinator::take_users() const {
  if (settings_.is_drill) return drill_refusal();
  if (settings_.is_first()) {
    return {StatusCode::INVALID_ARGUMENT,
            "this is the first shard; send the command to the shard whose users have diverged"};
  }
  if (!role_.is_leader) return {StatusCode::NOT_LEADER, "send the command to this shard's leader"};
  KVHOST_TRY_ASSIGN(const Stored<ShardMap> map, group_.map());
  KVHOST_TRY_ASSIGN(const Stored<Ownership> own, group_.ownership(ReadLevel::kLinearizable));
  if (own.version == 0) return {StatusCode::CONFLICT, "this group is not a shard yet"};
  return users_.resolve(membership_.first_shard(map.record), own.record);
}

Result<ShardMap> Coordinator::execute(const Order& order) const {
  if (settings_.is_drill) return drill_refusal();
  if (settings_.is_first()) return directory_.execute(order);
  KVHOST_TRY_ASSIGN(const Stored<ShardMap> map, group_.map());
  return Link(settings_).call<ShardMap>(membership_.first_shard(map.record), "order", order,
                                        kOrderTimeout);
}

// The first shard decides, unless it is the one to be replaced. Then its successor does.
Result<ReplacementPlan> Coordinator::replace(Replacement order) const {
  if (settings_.is_drill) return drill_refusal();
  const Result<Attendance> successor = inquire(settings_, {order.endpoint});
  if (!successor) return successor.error().with_context("cannot use " + order.endpoint);
  if (successor->shard() != order.shard || successor->report.cluster != settings_.cluster) {
    return Status(StatusCode::INVALID_ARGUMENT,
                  "the group at " + order.endpoint + " is set up as " + successor->shard() +
                      " of the cluster \"" + successor->report.cluster + "\", not as " +
                      order.shard + " of \"" + settings_.cluster + "\"");
  }
  KVHOST_TRY_ASSIGN(const Stored<ShardMap> map, group_.map());
  for (const Shard& shard : map.record.shards) {
    std::ranges::copy(shard.addresses("tcp"), std::back_inserter(order.peers));
  }
  Names first;
  if (successor->own().group == successor->own().first_group) {
    first = tcp_addresses(successor->report.nodes);
  } else if (settings_.is_first()) {
    KVHOST_TRY_ASSIGN(const Roster roster, read_roster(group_));
    first = tcp_addresses(roster.nodes);
  } else {
    first = membership_.first_shard(map.record);
  }
  KVHOST_TRY_ASSIGN(const ShardNode node, group_.own_node());
  if (role_.is_leader && role_.is_cleared && settings_.is_first() &&
      contains(first, node.address("tcp"))) {
    return replacer_.run(order);
  }
  return Link(settings_).call<ReplacementPlan>(first, "replace", order, kOrderTimeout);
}

}  // namespace kvhost::sharding
