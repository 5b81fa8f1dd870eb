#include "diagnosis/findings.hpp"

#include <algorithm>
#include <cmath>

#include "diagnosis/cluster_findings.hpp"
#include "diagnosis/disk_findings.hpp"
#include "diagnosis/encryption_findings.hpp"
#include "diagnosis/json_path.hpp"
#include "diagnosis/pace_findings.hpp"
#include "kvhost/size_text.hpp"

namespace kvhost::support {

namespace json = boost::json;

namespace {

// Of the time since the start. A burst of writes may have to wait for a moment on a healthy node.
constexpr double kUsualStalls = 0.01;
// Just after a start, that share is a few milliseconds.
constexpr double kShortestStallsS = 1;

// The same share as in the alert KvhostQuotaNear.
constexpr double kNearLimitShare = 0.9;

constexpr double kRenewalDays = 30;
// A disk counts as almost full if it is below both limits.
constexpr double kLeastFreeShare = 0.05;
constexpr double kLeastFreeBytes = 256 << 20;

std::string seconds_text(uint64_t ms) {
  if (ms < 1000) return std::to_string(ms) + "ms";
  const std::string fraction = "." + std::to_string(1000 + ms % 1000).substr(1);
  return std::to_string(ms / 1000) + (ms % 1000 == 0 ? "" : fraction) + "s";
}

class Examination {
 public:
  std::vector<Finding> run(const NodeSections& sections) && {
    const auto& [ready, status, stats, plugins, shards] = sections;
    add("connection", "the node responds", {});
    look_at_readiness(ready);
    look_at_writes(status, stats);
    std::ranges::move(examine_pace(status), std::back_inserter(findings_));
    look_at_clock(status);
    look_at_disk(status);
    look_at_memory(stats);
    look_at_data(status, stats);
    look_at_history(status);
    look_at_compaction(status, stats);
    look_at_replication(status);
    std::ranges::move(examine_membership(status), std::back_inserter(findings_));
    if (status.shard) look_at_shard(shards);
    std::ranges::move(examine_configuration(status), std::back_inserter(findings_));
    look_at_security(status);
    std::ranges::move(examine_encryption(status), std::back_inserter(findings_));
    look_at_filters(status);
    look_at_plugins(plugins);
    look_at_plugin_troubles(status);
    return std::move(findings_);
  }

 private:
  void add(std::string check, std::string found, std::string remedy) {
    findings_.push_back({std::move(check), std::move(found), std::move(remedy)});
  }
  // `count` of something that should not be there.
  void add_count(std::string check, uint64_t count, std::string_view noun, std::string_view rest,
                 std::string remedy) {
    add(std::move(check), count_text(count, noun) + " " + std::string(rest),
        count > 0 ? std::move(remedy) : std::string());
  }

  void look_at_readiness(const NodeReadiness& ready) {
    if (ready.ready) return add("readiness", "ready", {});
    add("readiness", "not ready: " + prose_of(ready.reasons),
        "wait if the node is starting; otherwise see its log");
  }
  void look_at_writes(const NodeStatus& status, const NodeStats& stats) {
    const std::string error = status.engine ? prose_of(status.engine->background_error) : "";
    // Why the strategy carries nothing out: the disk of its log may be full, too.
    const std::string obstacle = view_of(status).obstacle;
    if (!error.empty()) {
      add("writes", "refused: " + error, "fix the cause, then run `kvctl resume`");
    } else if (!obstacle.empty()) {
      add("writes", "refused: " + obstacle, "fix the cause; see `kvctl cluster status`");
    } else if (status.pace && status.pace->stuck_log_seconds != 0) {
      add("writes", "accepted, but not committed",
          "follow the advice under \"commits\" or \"leader\"");
    } else {
      add("writes", "accepted", {});
    }
    const double stalled =
        stats.engine.stall_memtables_seconds + stats.engine.stall_no_space_seconds;
    const auto uptime = static_cast<double>(status.node.uptime_seconds);
    add("stalls", count_text(static_cast<uint64_t>(stalled), "second") + " since startup",
        stalled >= std::max(kShortestStallsS, kUsualStalls * uptime)
            ? "compaction or the disk cannot keep up; see `kvctl stats --watch` and `kvctl lsm`"
            : "");
  }
  void look_at_clock(const NodeStatus& status) {
    if (!status.node.clock_skew_ms) return;
    const int64_t skew_ms = *status.node.clock_skew_ms;
    if (std::abs(skew_ms) <= status.node.max_clock_leap_ms) {
      return add("clock", "agrees with the store's clock", {});
    }
    const std::string by = seconds_text(static_cast<uint64_t>(std::abs(skew_ms)));
    if (skew_ms < 0) {
      return add(
          "clock", by + " behind the store's clock",
          "correct the system clock; if it is already correct, see `kvctl help clock rewind`");
    }
    add("clock", by + " ahead of the store's clock",
        "correct the system clock; if it is already correct, see `kvctl help clock accept`");
  }
  void look_at_disk(const NodeStatus& status) {
    const auto size = static_cast<double>(status.node.disk_size_bytes);
    const auto free = static_cast<double>(status.node.disk_free_bytes);
    if (size == 0) return;
    add("disk", rounded_size_text(status.node.disk_free_bytes) + " free",
        free < std::min(kLeastFreeShare * size, kLeastFreeBytes)
            ? "free some space on the disk of the data directory"
            : "");
  }
  // Memtables that wait for their flush take the cache's memory only for a moment.
  void look_at_memory(const NodeStats& stats) {
    const uint64_t indexes = stats.engine.filter_and_fence_bytes;
    if (indexes == 0 || stats.engine.block_cache_capacity_bytes != 0 ||
        stats.engine.immutable_memtables != 0) {
      return;
    }
    findings_.push_back({"memory",
                         "the memtables and " + rounded_size_text(indexes) +
                             " of filters and indexes leave nothing for the block cache",
                         "raise [engine] memory, or lower memtable_size", true, true});
  }
  void look_at_data(const NodeStatus& status, const NodeStats& stats) {
    const uint64_t damaged = stats.engine.scrub_damaged_tables;
    const bool is_clean =
        status.disk && status.disk->is_last_scrub_clean && status.disk->corrupt_table.empty();
    if (damaged == 0 && stats.engine.scrub_runs == 0) {
      findings_.push_back(
          {"damage", "not examined: `kvctl scrub` has not run since startup", {}, false});
    } else if (damaged != 0 && is_clean) {
      findings_.push_back({"damage", "the last scrub was clean, but an earlier one was not",
                           "check the disk and the kernel's log", true, true});
    } else {
      add_count("damage", damaged, "corrupt table", "found by scrubbing",
                "restore from a backup or another node, or stop the node and run `kvctl repair`");
    }
    uint64_t corrupt_requests = 0;
    for (const auto& [kind, requests] : stats.store.requests) {
      // A command may have examined a backup, and the scrubber has a finding of its own.
      if (kind == "command") continue;
      for (const auto& [code, count] : requests.by_status) {
        if (code == "corruption") corrupt_requests += count;
      }
    }
    const bool is_rebuilt =
        status.disk && status.disk->rebuilds != 0 && status.disk->corrupt_table.empty();
    add_count("requests", corrupt_requests, "request", "failed on corrupt data",
              is_rebuilt ? "check the disk; the node has rebuilt its data from a peer"
              : is_clean ? "check the disk; the last scrub was clean"
                         : "run `kvctl scrub` to find the corrupt tables");
    findings_.back().is_warning = (is_rebuilt || is_clean) && corrupt_requests != 0;
    add_count("tables", stats.engine.compaction_excluded_tables, "table",
              "excluded from compaction", "see the node's log for what is wrong with them");
    add_count("jobs", stats.engine.compactions_failed, "compaction", "failed",
              "see the node's log for the cause");
  }
  void look_at_history(const NodeStatus& status) {
    if (!status.history) return;
    const uint64_t gaps = status.history->gaps;
    // It is only a warning, because the data is intact.
    findings_.push_back({"history", count_text(gaps, "gap") + " since startup",
                         gaps == 0 ? ""
                                   : "see the node's log for the cause; `kvctl status` shows how "
                                     "far back the history reaches",
                         true, gaps != 0});
  }
  void look_at_compaction(const NodeStatus& status, const NodeStats& stats) {
    const std::string policy = status.engine ? prose_of(status.engine->quarantined_policy) : "";
    add("policy",
        policy.empty() ? "active" : policy + " is quarantined; the built-in policy is in use",
        policy.empty() ? ""
                       : "see the node's log for the error, then run `kvctl compaction use NAME`");
    add_count("plans", stats.engine.jobs_refused, "compaction job", "rejected by the engine",
              "the policy has a bug; run `kvctl plugin validate` on its file. If it limits the "
              "data's size, set [compaction] allow_lossy_drop instead");
  }
  void look_at_replication(const NodeStatus& status) {
    const std::string& strategy = status.replication.strategy;
    if (strategy.empty() || strategy == "none") return;
    const ClusterView view = view_of(status);
    const std::string& corruption = view.corruption;
    if (!corruption.empty()) {
      add("replica", "corrupt: " + corruption, rebuild_remedy(status));
    }
    const std::string others = status.replication.members_with_other_limits.value_or("");
    if (!others.empty()) {
      add("limits", "size limits differ on " + others,
          "give all members the same [engine] max_key_size and max_value_size");
    }
  }
  void look_at_shard(const NodeShards& shards) {
    const std::string& problem = shards.problem;
    add("shard", problem.empty() ? "part of " + shards.shard : problem,
        problem.empty() ? ""
                        : "run `kvctl shard status`, and see KvhostShardProblem in the runbook");
  }
  void look_at_security(const NodeStatus& status) {
    if (status.node.last_reload_failed) {
      add("reload", "the last reload failed, so the node still uses its earlier files",
          "see the node's log for the error, correct it, and send SIGHUP again");
    }
    const std::string others = status.replication.members_with_other_access.value_or("");
    if (!others.empty()) {
      add("access", "the users or roles differ on " + others,
          "give all members the same users and roles, and send them SIGHUP");
    }
    if (const uint64_t dropped = status.security.dropped_audit_events; dropped > 0) {
      add_count("audit", dropped, "event", "dropped", "check the disk of the audit file");
    }
    for (const CertificateSummary& certificate : status.security.certificates) {
      if (!certificate.flaw.empty()) {
        add("certificate", certificate.file + " " + certificate.flaw,
            "issue the certificate again, and send the node SIGHUP");
      }
      const double days = static_cast<double>(certificate.expires_in_seconds) / 86'400;
      add("certificate",
          certificate.file +
              (days <= 0
                   ? " has expired"
                   : " expires in " + count_text(static_cast<uint64_t>(std::ceil(days)), "day")),
          days < kRenewalDays ? "replace the file, and send the node SIGHUP" : "");
    }
  }
  // These are only warnings, because a filter that refuses writes is doing its job.
  void look_at_filters(const NodeStatus& status) {
    for (const FilterSummary& filter : status.filters) {
      if (filter.faults != 0) {
        findings_.push_back({"filter",
                             filter.name + " has failed on " + count_text(filter.faults, "write"),
                             "see the node's log for the error", true, true});
      }
      for (const LimitSummary& limit : filter.limits) {
        if (limit.used && limit.share() < kNearLimitShare) continue;
        findings_.push_back(
            {"filter", filter.name + ": " + limit_text(limit),
             limit.used ? "reduce the use, or raise the limit in [[filter]] and send SIGHUP"
                        : "see the node's log if this lasts",
             true, true});
      }
    }
  }
  void look_at_plugins(const NodePlugins& list) {
    std::string failed;
    for (const ListedPlugin& plugin : list.plugins) {
      if (plugin.state == "changed") {
        add("plugin file", plugin.file + " differs from the code that runs",
            "run `kvctl plugin reload`; a replication strategy needs a restart of the node");
      }
      if (plugin.state == "failed") failed += (failed.empty() ? "" : ", ") + plugin.file;
    }
    add("plugins", failed.empty() ? "none failed to load" : "failed: " + failed,
        failed.empty() ? "" : "run `kvctl plugin inspect` on each file");
  }
  void look_at_plugin_troubles(const NodeStatus& status) {
    if (!status.plugin_troubles) return;
    for (const PluginTrouble& one : *status.plugin_troubles) {
      const auto is_reported = [&](const FilterSummary& filter) {
        return filter.name == one.component && filter.faults >= one.faults;
      };
      if (one.may_block) {
        findings_.push_back(
            {"hang", one.hang,
             "this call may block, so wait for it; if it never returns, restart the node", true,
             true});
      } else if (!one.hang.empty()) {
        add("hang", one.hang,
            "see the node's log; correct or remove the plugin, and restart the "
            "node");
      } else if (std::ranges::none_of(status.filters, is_reported)) {
        findings_.push_back(
            {"faults",
             one.component + " (" + one.plugin + ") has had " + count_text(one.faults, "fault"),
             "see the node's log, and report them to the plugin's author", true, true});
      }
    }
  }

  std::vector<Finding> findings_;
};

}  // namespace

std::vector<Finding> examine_node(const NodeSections& sections) {
  return Examination().run(sections);
}

bool has_backup_service(const NodeSections& sections) {
  return std::ranges::any_of(sections.plugins.plugins, [](const ListedPlugin& one) {
    return one.id == "org.kvhost.service-backup" && one.is_running();
  });
}

Finding bootstrap_warning(const std::string& names) {
  return {.check = "bootstrap",
          .found = names + " could form a new, empty cluster after a loss of data",
          .remedy = "set bootstrap = \"existing\" in [replication.options] there, and send SIGHUP",
          .is_warning = true};
}

json::object findings_json(const std::vector<Finding>& findings) {
  bool is_healthy = true;
  json::array list;
  for (const auto& [check, found, remedy, is_examined, is_warning, defers] : findings) {
    const bool is_ok = remedy.empty() || is_warning;
    is_healthy = is_healthy && is_ok;
    list.push_back(json::object{{"check", check},
                                {"ok", is_ok},
                                {"found", found},
                                {"remedy", remedy},
                                {"examined", is_examined},
                                {"warning", is_warning}});
  }
  return {{"healthy", is_healthy}, {"findings", std::move(list)}};
}

std::string leader_of(const NodeStatus& status) {
  if (status.replication.role == "leader") return status.node.id;
  const ClusterView view = view_of(status);
  if (view.is_cut_off_from_leader()) return {};
  const std::string id = view.leader.value_or("");
  return id.empty() ? status.replication.leader.value_or("") : id;
}

}  // namespace kvhost::support
