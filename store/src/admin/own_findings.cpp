#include "admin/own_findings.hpp"

#include "support/json_path.hpp"

namespace kvhost::host {

boost::json::object own_findings(const support::NodeSections& sections) {
  using support::array_at;
  using support::text_at;
  std::vector<support::Finding> findings = support::examine_node(sections);
  // A service's command may block, so a section cannot run it.
  if (support::has_backup_service(sections)) {
    findings.push_back({"backups", "not examined: run `kvctl service backup status`", {}, false});
  }
  const support::NodeStatus& status = sections.status;
  if (status.replication.may_bootstrap == true &&
      status.replication.applied_index.value_or(0) != 0) {
    findings.push_back(support::bootstrap_warning(status.node.id));
  }
  for (const boost::json::value& shard : array_at(sections.shards, {"shards"})) {
    const std::string id = text_at(shard, {"id"});
    if (id == status.shard) continue;
    for (const boost::json::value& node : array_at(shard, {"nodes"})) {
      if (text_at(node, {"up"}) != "false") continue;
      findings.push_back(
          {"shards", text_at(node, {"id"}) + " of " + id + " is down", "run `kvctl shard status`"});
    }
  }
  // Each shard reports its own nodes, so one that is down as a whole reports nothing.
  if (array_at(sections.shards, {"shards"}).size() > 1) {
    findings.push_back({"other shards", "not examined: run `kvctl shard status`", {}, false});
  }
  return support::findings_json(findings);
}

}  // namespace kvhost::host
