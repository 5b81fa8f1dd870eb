#include "admin/own_findings.hpp"

namespace kvhost::host {

boost::json::object own_findings(const support::NodeSections& sections) {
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
  for (const support::ListedShard& shard : sections.shards.shards) {
    if (shard.id == status.shard) continue;
    for (const support::ListedShardNode& node : shard.nodes) {
      if (node.up) continue;
      findings.push_back(
          {"shards", node.id + " of " + shard.id + " is down", "run `kvctl shard status`"});
    }
  }
  // Each shard reports its own nodes, so one that is down as a whole reports nothing.
  if (sections.shards.shards.size() > 1) {
    findings.push_back({"other shards", "not examined: run `kvctl shard status`", {}, false});
  }
  return support::findings_json(findings);
}

}  // namespace kvhost::host
