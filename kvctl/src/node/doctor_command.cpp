// doctor: what is wrong with a node, in the order in which one would look, and what to do about it.
#include <algorithm>
#include <map>
#include <string>
#include <vector>

#include "cluster/all_nodes.hpp"
#include "diagnosis/pace_findings.hpp"
#include "json_path.hpp"
#include "node/commands.hpp"
#include "node/doctor.hpp"

namespace kvhost::kvctl {

namespace json = boost::json;

namespace {

using Deadline = std::chrono::steady_clock::time_point;
using Group = std::vector<NodeStatus>;

Group statuses_of(const std::vector<Member>& members) {
  Group group;
  for (const Member& member : members) {
    if (member.reached()) group.push_back(member.status);
  }
  return group;
}

void look_at_backups(const Member& member, Deadline deadline, std::vector<Finding>& findings) {
  client::CallOptions options;
  options.timeout = time_until(deadline);
  const auto answer = member.client->command("service/backup/status", "{}", options);
  if (!answer && answer.error().code() == StatusCode::UNKNOWN_ROUTE) return;
  if (!answer) {
    findings.push_back({"backups", "not examined: " + answer.error().message(), {}, false});
    return;
  }
  boost::system::error_code ignored;  // the member is then missing
  const json::value status = json::parse(*answer, ignored);
  const std::string others = text_at(status, {"other_databases"});
  if (!others.empty() && member.status.engine && member.status.engine->version == 0) {
    findings.push_back({"backups",
                        "this node is empty, but " + others + " holds backups of another database",
                        "if the node has lost its data, stop it, and run `kvctl backup restore`, or for "
                        "a cluster `kvctl cluster restore`",
                        true, true});
  }
  const std::string problems = text_at(status, {"problems"});
  findings.push_back(
      {"backups", problems.empty() ? "none is failing" : problems,
       problems.empty() ? "" : "fix the cause, then run `kvctl service backup now`"});
}

Result<std::vector<Finding>> examine_member(const Member& member, const Group& group, Deadline deadline) {
  if (!member.reached()) return member.failure;
  // A section that this node does not have is an empty one.
  const auto ask = [&](std::string_view section) -> Result<json::value> {
    auto value = ask_section(*member.client, section, time_until(deadline));
    if (!value && value.error().code() == StatusCode::UNKNOWN_ROUTE) return json::value();
    return value;
  };
  support::NodeSections sections;
  sections.status = member.status;
  KVHOST_TRY_ASSIGN(const json::value ready, ask("ready"));
  sections.ready = from_json<NodeReadiness>(ready);
  KVHOST_TRY_ASSIGN(const json::value stats, ask("stats"));
  sections.stats = from_json<NodeStats>(stats);
  KVHOST_TRY_ASSIGN(const json::value plugins, ask("plugins"));
  sections.plugins = from_json<NodePlugins>(plugins);
  if (member.status.shard) {
    KVHOST_TRY_ASSIGN(const json::value shards, ask("shards"));
    sections.shards = from_json<NodeShards>(shards);
  }
  std::vector<Finding> findings = support::examine_node(sections);
  support::advise_from_best_view(member.status, group, findings);
  if (support::has_backup_service(sections)) look_at_backups(member, deadline, findings);
  return findings;
}

// Returns the problems of a member other than the one that was asked first, or one line if it has
// none.
std::vector<Finding> findings_of_other(const Member& member, const Group& group, const std::string& name,
                                       Deadline deadline) {
  const auto findings = examine_member(member, group, deadline);
  const Status examined = findings.status();
  if (examined.reason() == KVH_REASON_CERTIFICATE_REJECTED ||
      examined.reason() == KVH_REASON_CERTIFICATE_REQUIRED) {
    return {{name, examined.message(), "check the member's server certificate"}};
  }
  // A member in protected mode refuses kvctl although it is healthy. A dead one shows under
  // "peers".
  if (!examined.is_ok()) return {{name, "not examined: " + examined.message(), {}, false}};
  std::vector<Finding> problems;
  for (Finding finding : *findings) {
    finding.check.insert(0, name + " ");
    if (!finding.remedy.empty()) problems.push_back(std::move(finding));
  }
  if (problems.empty()) problems.push_back({name, "the same checks found no problem", {}});
  return problems;
}

// The other shards get the same checks as the first one.
void look_at_other_groups(std::vector<Member> others, Deadline deadline,
                          std::vector<Finding>& findings) {
  std::map<std::string, std::vector<Member>> groups;
  const Group all = statuses_of(others);
  for (Member& member : others) {
    std::ranges::move(findings_of_other(member, all, name_with_shard(member), deadline),
                      std::back_inserter(findings));
    if (member.reached()) groups[member.status.shard.value_or("")].push_back(std::move(member));
  }
  for (const auto& [shard, group] : groups) {
    const std::size_t first = findings.size();
    look_at_group(group, findings);
    for (std::size_t i = first; i < findings.size(); ++i) findings[i].check.insert(0, shard + " ");
  }
}

}  // namespace

Status run_doctor(Invocation& call) {
  const auto deadline = std::chrono::steady_clock::now() + call.timeout;
  // A member that hangs must leave time to examine the others.
  const std::vector<Member> members = look_at_cluster(call, call.timeout * 2 / 3);
  const auto first = std::ranges::find_if(members, &Member::reached);
  if (first == members.end()) {
    const Status failure = nobody_answers(members);
    if (failure.reason() == KVH_REASON_CERTIFICATE_REJECTED) {
      return failure.with_message(failure.message() +
                                  ". If a node from `kvctl init` has a new address, add it with "
                                  "`kvctl cert renew DIR --hosts HOST,…`");
    }
    if (failure.code() != StatusCode::CONNECTION_FAILED || is_tls_failure(failure)) return failure;
    return failure.with_message(failure.message() +
                                ". If the node runs, a plugin may block this port; see the node's "
                                "log, or /v1/findings on its HTTP port");
  }
  const Group group = statuses_of(members);
  KVHOST_TRY_ASSIGN(std::vector<Finding> findings, examine_member(*first, group, deadline));
  for (const Member& member : members) {
    if (&member == &*first) continue;
    const std::string name = member.node().empty() ? member.endpoint : member.node();
    std::ranges::move(findings_of_other(member, group, name, deadline), std::back_inserter(findings));
  }
  look_at_group(members, findings);
  call.timeout /= 3;
  std::vector<Member> others;
  if (auto found = look_at_other_shards(call, *first)) others = std::move(*found);
  look_at_differences(members, others, call.timeout, findings);
  look_at_other_groups(std::move(others),
                       std::max(deadline, std::chrono::steady_clock::now() + call.timeout),
                       findings);
  if (first->status.shard) {
    call.endpoints = {first->endpoint};
    call.timeout = std::max(time_until(deadline), call.timeout);
    look_at_all_shards(call, findings);
  }
  const json::object report = support::findings_json(findings);
  std::vector<std::vector<std::string>> rows = {{"", "CHECK", "FOUND"}};
  for (const auto& [check, found, remedy, is_examined, is_warning, defers] : findings) {
    const char* const sign = remedy.empty() ? "ok" : "!!";
    rows.push_back({is_warning ? "??" : is_examined ? sign : "--", check, found});
    // On its own line, so that one long finding does not widen every row.
    if (!remedy.empty()) rows.push_back({"", "", "what to do: " + remedy});
  }
  if (call.format == Format::kJson) {
    call.streams.out << json::serialize(report) << '\n';
  } else {
    call.print_table(rows);
  }
  call.special_exit = report.at("healthy").get_bool() ? 0 : 1;
  return {};
}

}  // namespace kvhost::kvctl
