#include "cluster/one_cluster.hpp"

#include <algorithm>
#include <string>

#include "diagnosis/cluster_findings.hpp"

namespace kvhost::kvctl {
namespace {

bool known_to_differ(const std::string& first, const std::string& second) {
  return !first.empty() && !second.empty() && first != second;
}

bool have_different_names(const Member& one, const Member& other) {
  return known_to_differ(one.strategy(), other.strategy()) ||
         known_to_differ(one.view().cluster, other.view().cluster);
}

// Separately formed clusters can have one cluster_id, as after a recovery.
std::string origin_of(const Member& member) {
  const support::StrategyStatus& status = member.status.replication.status;
  return status.incarnation == "0" ? "" : status.formation + status.incarnation;
}

}  // namespace

bool are_in_different_clusters(const Member& one, const Member& other) {
  if (one.strategy() == "none" || other.strategy() == "none") return false;
  return have_different_names(one, other) || known_to_differ(origin_of(one), origin_of(other));
}

std::string stranded_member_advice(const std::vector<Member>& members) {
  for (const Member& member : members) {
    const auto& configured = member.status.replication.configured_strategy;
    if (!member.reached() || !configured || !support::is_leaderless(member.view())) continue;
    const auto finding = support::other_strategy_finding(member.strategy(), *configured, false);
    return "On " + member.node() + ", " + finding.found + ": " + finding.remedy;
  }
  return {};
}

Status with_stranded_member(const Status& error, const std::vector<Member>& members) {
  const std::string advice = stranded_member_advice(members);
  return advice.empty() || error.is_ok() ? error
                                         : error.with_message(error.message() + ". " + advice);
}

Status check_one_cluster(const std::vector<Member>& members) {
  for (const Member& one : members) {
    for (const Member& other : members) {
      if (!are_in_different_clusters(one, other)) continue;
      const Status mixed{
          StatusCode::INVALID_ARGUMENT,
          one.endpoint + " and " + other.endpoint +
              " belong to different clusters; list the members of only one with --endpoint, "
              "or stop the node that does not belong there"};
      return have_different_names(one, other) ? with_stranded_member(mixed, members)
                                              : mixed.with_reason(kFormedSeparately);
    }
  }
  return {};
}

Status choose_working_cluster(std::vector<Member>& members) {
  Status mixed = check_one_cluster(members);
  const auto can_write = [](const Member& member) {
    return member.role() == "leader" && !member.view().lacks_quorum;
  };
  if (mixed.reason() != kFormedSeparately || std::ranges::count_if(members, can_write) != 1) {
    return mixed;
  }
  const Member& leader = *std::ranges::find_if(members, can_write);
  for (Member& member : members) {
    // A node with a leader of its own shows that the other cluster works too.
    if (!are_in_different_clusters(leader, member) || have_different_names(leader, member) ||
        (!member.leader().empty() && !member.view().lacks_quorum)) {
      continue;
    }
    member.expected_node = member.node();
    member.failure = {StatusCode::CONNECTION_FAILED,
                      "a node of another cluster answers at this address"};
    member.set_status(nullptr);
  }
  return check_one_cluster(members);
}

}  // namespace kvhost::kvctl
