#include "diagnosis/disk_findings.hpp"

#include <algorithm>

#include "diagnosis/cluster_findings.hpp"
#include "kvhost/shell_text.hpp"

namespace kvhost::support {
namespace {

constexpr const char* kRecoverNewest =
    "if no quorum returns, run `kvctl doctor` with the endpoints of all members, which names the "
    "one with the newest data, and how to run `kvctl cluster recover` on it";

std::string replace_advice(const std::string& id) {
  return "run `kvctl cluster replace " + shell_word(id) +
         " --address HOST:PORT`, and restart that member with its data directory moved aside";
}

void add_hangs(const NodeStatus& status, const DiskHealth& disk, std::vector<Finding>& findings) {
  const std::string leader = view_of(status).leader.value_or("");
  const bool elects = has_trait(status.replication, KVH_TRAIT_ELECTS);
  const std::string promote =
      "; to move the leadership, run `kvctl cluster promote NODE` on a "
      "member whose disk works";
  if (disk.hangs) {
    const bool may_lead = status.replication.view && (leader.empty() || leader == status.node.id);
    findings.push_back({"hang", kDiskHangs,
                        "check the device and the kernel's log" +
                            (may_lead && !elects ? promote : std::string())});
  }
  if (disk.hanging_members.empty()) return;
  const bool has_leader = std::ranges::count(disk.hanging_members, leader) != 0;
  findings.push_back({"hang", "the disk hangs on " + list_of(disk.hanging_members),
                      "check the device and the kernel's log there" +
                          (has_leader && !elects ? promote : std::string())});
}

void add_rollbacks(const NodeStatus& status, const DiskHealth& disk,
                   std::vector<Finding>& findings) {
  const bool works = !is_leaderless(view_of(status));
  const auto remedy = [&](const std::string& id) {
    const bool elects = has_trait(status.replication, KVH_TRAIT_ELECTS);
    if (!works) {
      return std::string("start the other members") +
             (elects ? "; " : ", and promote one that is not refused; ") + kRecoverNewest;
    }
    return "a member that the leader refuses replaces itself. If this lasts, " + replace_advice(id);
  };
  if (!disk.refused_members.empty()) {
    findings.push_back({"rollback",
                        "refused, because the disk was rolled back: " +
                            list_of(disk.refused_members) + ". This node may hold newer writes",
                        remedy(disk.refused_members.front())});
  }
  if (!disk.replacement.empty()) return;
  if (disk.is_rolled_back && disk.refused_by.empty()) {
    findings.push_back({"rollback", kStoppedByRollback, remedy(status.node.id)});
  }
  if (!disk.refused_by.empty()) {
    findings.push_back(
        {"rollback",
         "this node's disk was rolled back, so it is refused by " + list_of(disk.refused_by),
         remedy(status.node.id)});
  }
}

void add_replacements(const DiskHealth& disk, std::vector<Finding>& findings) {
  if (!disk.replacement.empty()) {
    findings.push_back(
        {"replacement", disk.replacement,
         "wait, or remove the cause of the wait. To replace the member yourself, restart it with "
         "its data directory moved aside, and run `kvctl cluster replace` or, if it was removed, "
         "`kvctl cluster add`. If it is not to return, stop it. If no member has usable data, see "
         "`kvctl help repair`"});
  }
  if (!disk.replacing_members.empty()) {
    findings.push_back({"replacement", "replacing itself: " + list_of(disk.replacing_members),
                        "wait; if this lasts, run `kvctl doctor` on that member"});
  }
}

void add_differences(const NodeStatus& status, const DiskHealth& disk,
                     std::vector<Finding>& findings) {
  constexpr const char* kKeep =
      ". Keep that directory, because it may hold the only copy of "
      "some writes";
  if (disk.is_withdrawn) {
    findings.push_back({"comparison", kDataIsOutvoted, replace_advice(status.node.id) + kKeep});
  } else if (!disk.withdrawal_obstacle.empty()) {
    findings.push_back({"comparison",
                        "this node's data differs from that of a majority, but it stays in "
                        "service, because " +
                            disk.withdrawal_obstacle,
                        "start the members that are down; if this lasts, " +
                            replace_advice(status.node.id) + kKeep});
  } else if (!disk.differing_members.empty()) {
    findings.push_back({"comparison",
                        "this node's data differs from that of " + list_of(disk.differing_members),
                        "run `kvctl cluster check`, decide whose data to keep, and replace the "
                        "other members with `kvctl cluster replace`"});
  }
  for (const std::string& id : disk.withdrawn_members) {
    findings.push_back({"comparison",
                        id + " has withdrawn, because its data differs from that of a majority",
                        replace_advice(id) + kKeep});
  }
}

}  // namespace

std::vector<Finding> examine_disks(const NodeStatus& status) {
  std::vector<Finding> findings;
  if (!status.disk) return findings;
  const DiskHealth& disk = *status.disk;
  add_hangs(status, disk, findings);
  if (!disk.copy_obstacle.empty()) {
    findings.push_back({"copy", "this member cannot catch up, because " + disk.copy_obstacle,
                        "free some space on this disk"});
  }
  add_rollbacks(status, disk, findings);
  add_replacements(disk, findings);
  add_differences(status, disk, findings);
  if (!disk.corrupt_table.empty()) {
    findings.push_back({"corruption", disk.corrupt_table + " is corrupt", rebuild_remedy(status)});
  }
  if (disk.skips_comparisons) {
    findings.push_back({"comparison",
                        "the replicas are never compared, because a member has had [compaction] "
                        "allow_lossy_drop",
                        "once no member has it, restore a backup into a new cluster, or run `kvctl "
                        "cluster check` regularly",
                        true, true});
  }
  if (!disk.pulse_failure.empty()) {
    findings.push_back({"pulse", "cannot be written: " + disk.pulse_failure,
                        "fix the cause; until then, a rollback of this disk goes unnoticed", true,
                        true});
  }
  // Until the member has rejoined, these files may be needed.
  if (!disk.damaged_directory.empty() && disk.replacement.empty()) {
    findings.push_back({"old files",
                        disk.damaged_directory + " holds the files from before a replacement",
                        "check the disk, then delete that directory. Until then, the member cannot "
                        "replace itself again",
                        true, true});
  }
  return findings;
}

std::string rebuild_remedy(const NodeStatus& status) {
  const RebuildState rebuild = status.disk.value_or(DiskHealth()).rebuild.value_or(RebuildState());
  if (rebuild.obstacle.empty() || view_of(status).peers.empty()) {
    return "wait while a member of a cluster copies the data of a healthy peer. Without one, "
           "restore a backup, or stop the node and run `kvctl repair`";
  }
  const std::string waits = "the rebuild waits, because " + rebuild.obstacle + "; ";
  if (rebuild.lacks_space) return waits + "free some space on this disk";
  if (rebuild.replicas_differ) {
    return waits +
           "decide whose data to keep, and replace the other members. To keep this node's, " +
           repair_advice("this one");
  }
  return waits + (rebuild.lacks_source ? "start one" : "if this lasts, see the node's log") +
         ". If all members with current data are corrupt, restore a backup, or " +
         repair_advice("one");
}

// A repair that loses nothing keeps the log, and so makes no seed.
std::string repair_advice(const std::string& member) {
  return "stop all members, run `kvctl repair --in-place DATA_DIR` and then `kvctl cluster recover "
         "DATA_DIR` on " +
         member + ", and start the others with their data directories moved aside";
}

std::string list_of(const std::vector<std::string>& ids) {
  std::string text;
  for (const std::string& id : ids) text += (text.empty() ? "" : ", ") + id;
  return text;
}

}  // namespace kvhost::support
