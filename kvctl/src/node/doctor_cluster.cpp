#include <algorithm>
#include <set>

#include "cluster/one_cluster.hpp"
#include "diagnosis/cluster_findings.hpp"
#include "diagnosis/newest_data.hpp"
#include "node/doctor.hpp"
#include "shard/shard_access.hpp"

namespace kvhost::kvctl {
namespace {

bool has_joined(const Member& member) { return member.reached() && member.applied_index() != 0; }

void look_at_bootstrap(const std::vector<Member>& members, std::vector<Finding>& findings) {
  std::vector<std::string> ids;
  for (const Member& member : members) {
    if (has_joined(member) && member.status.replication.may_bootstrap == true) {
      ids.push_back(member.node());
    }
  }
  if (ids.empty()) return;
  std::ranges::sort(ids);
  std::string names;
  for (const std::string& id : ids) names += (names.empty() ? "" : ", ") + id;
  findings.push_back(support::bootstrap_warning(names));
}

void look_at_identities(const std::vector<Member>& members, std::vector<Finding>& findings) {
  std::set<std::string> identities;
  std::string found;
  for (const Member& member : members) {
    const auto& database = member.status.database;
    if (!has_joined(member) || !database) continue;
    const std::string identity = database->id + "/" + database->incarnation;
    identities.insert(identity);
    found += (found.empty() ? "" : ", ") + member.node() + " has " + identity;
  }
  if (identities.size() < 2) return;
  findings.push_back({"database", "the ids or incarnations differ: " + found,
                      "decide whose data to keep, and restart the other nodes with their data "
                      "directories moved aside. If no quorum remains, first run `kvctl cluster "
                      "recover` on a stopped node that you keep"});
}

// An interrupted replacement leaves a cluster with an even number of voters, and so does a restore
// that makes a standby vote.
void look_at_size(const std::vector<Member>& members, std::vector<Finding>& findings) {
  const auto leader = std::ranges::find_if(
      members, [](const Member& member) { return member.reached() && member.role() == "leader"; });
  if (leader == members.end() || leader->view().write_quorum != 0) return;
  const auto voters = 1 + std::ranges::count_if(leader->peers(), &support::ViewPeer::is_voter);
  if (voters % 2 != 0) return;
  Finding even{"members", "two voters tolerate no failure",
               "add a third member with `kvctl cluster add`", true, true};
  if (voters > 2) {
    even.found = std::to_string(voters) + " voters tolerate no more failures than " +
                 std::to_string(voters - 1) + ", and none of them can replace itself";
    even.remedy =
        "add or remove a voter. If one should be a standby, remove it and add it with --learner";
  }
  findings.push_back(std::move(even));
}

void look_at_newest_data(const std::vector<Member>& members, std::vector<Finding>& findings) {
  std::vector<support::NodeStatus> reached;
  for (const Member& member : members) {
    if (member.reached()) reached.push_back(member.status);
  }
  if (auto newest = support::newest_data(reached)) findings.push_back(std::move(*newest));
}

void look_at_endpoints(const std::vector<Member>& members, std::vector<Finding>& findings) {
  const Status mixed = check_one_cluster(members);
  if (mixed.is_ok()) return;
  findings.push_back({.check = "endpoints",
                      .found = mixed.message(),
                      .remedy = "compare [replication] in the files of the two nodes",
                      .is_warning = true});
}

}  // namespace

void look_at_group(const std::vector<Member>& members, std::vector<Finding>& findings) {
  look_at_endpoints(members, findings);
  look_at_addresses(members, findings);
  look_at_newest_data(members, findings);
  look_at_size(members, findings);
  look_at_identities(members, findings);
  look_at_bootstrap(members, findings);
  look_at_quotas(members, findings);
}

void look_at_all_shards(Invocation& call, std::vector<Finding>& findings) {
  const Result<std::vector<std::string>> problems = problems_of_shards(call);
  if (!problems) {
    findings.push_back({"shards", problems.error().message(), "run `kvctl shard status`"});
  } else if (problems->empty()) {
    findings.push_back({"shards", "all serve their slots", {}});
  }
  for (const std::string& problem : problems.value_or(std::vector<std::string>())) {
    findings.push_back({"shards", problem, "run `kvctl shard status`"});
  }
}

}  // namespace kvhost::kvctl
