#include "support/findings.hpp"

#include <algorithm>
#include <cmath>

#include "kvhost/size_text.hpp"
#include "support/json_path.hpp"

namespace kvhost::support {

namespace json = boost::json;

namespace {

// Of the time since the start. A burst of writes may have to wait for a moment on a healthy node.
constexpr double kUsualStalls = 0.01;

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
    look_at_clock(status);
    look_at_disk(status);
    look_at_data(stats);
    look_at_history(status);
    look_at_compaction(status, stats);
    look_at_replication(status);
    if (member_of(status, {"shard"}) != nullptr) look_at_shard(shards);
    look_at_security(status);
    look_at_plugins(plugins);
    return std::move(findings_);
  }

 private:
  void add(std::string check, std::string found, std::string remedy) {
    findings_.push_back({std::move(check), std::move(found), std::move(remedy)});
  }
  // `count` of something that should not be there.
  void add_count(std::string check, double count, std::string_view noun, std::string_view rest,
                 std::string remedy) {
    add(std::move(check), count_text(static_cast<uint64_t>(count), noun) + " " + std::string(rest),
        count > 0 ? std::move(remedy) : std::string());
  }

  void look_at_readiness(const json::value& ready) {
    const json::value* const is_ready = member_of(ready, {"ready"});
    if (is_ready != nullptr && is_ready->is_bool() && is_ready->get_bool()) {
      return add("readiness", "ready", {});
    }
    add("readiness", "not ready: " + text_at(ready, {"reasons"}),
        "wait if the node is starting; otherwise see its log");
  }
  void look_at_writes(const json::value& status, const json::value& stats) {
    const std::string error = text_at(status, {"engine", "background_error"});
    // Why the strategy carries nothing out: the disk of its log may be full, too.
    const std::string obstacle = text_at(status, {"replication", "status", "obstacle"});
    if (!error.empty()) {
      add("writes", "refused: " + error, "fix the cause, then run `kvctl resume`");
    } else if (!obstacle.empty()) {
      add("writes", "refused: " + obstacle, "fix the cause; see `kvctl cluster status`");
    } else {
      add("writes", "accepted", {});
    }
    const double stalled = number_at(stats, {"engine", "stall_memtables_seconds"}) +
                           number_at(stats, {"engine", "stall_no_space_seconds"});
    const double uptime = number_at(status, {"node", "uptime_seconds"});
    add("stalls", count_text(static_cast<uint64_t>(stalled), "second") + " since startup",
        stalled > kUsualStalls * uptime
            ? "compaction or the disk cannot keep up; see `kvctl stats --watch` and `kvctl lsm`"
            : "");
  }
  void look_at_clock(const json::value& status) {
    if (member_of(status, {"node", "clock_skew_ms"}) == nullptr) return;
    const double skew_ms = number_at(status, {"node", "clock_skew_ms"});
    if (std::abs(skew_ms) <= number_at(status, {"node", "max_clock_leap_ms"})) {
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
  void look_at_disk(const json::value& status) {
    const double size = number_at(status, {"node", "disk_size_bytes"});
    const double free = number_at(status, {"node", "disk_free_bytes"});
    if (size == 0) return;
    add("disk", rounded_size_text(static_cast<uint64_t>(free)) + " free",
        free < std::min(kLeastFreeShare * size, kLeastFreeBytes)
            ? "free some space on the disk of the data directory"
            : "");
  }
  void look_at_data(const json::value& stats) {
    const double damaged = number_at(stats, {"engine", "scrub_damaged_tables"});
    if (damaged == 0 && number_at(stats, {"engine", "scrub_runs"}) == 0) {
      findings_.push_back(
          {"damage", "not examined: `kvctl scrub` has not run since startup", {}, false});
    } else {
      add_count("damage", damaged, "corrupt table", "found by scrubbing",
                "restore from a backup or another node, or stop the node and run `kvctl repair`");
    }
    double corrupt_requests = 0;
    if (const auto* requests = member_of(stats, {"store", "requests"});
        requests != nullptr && requests->is_object()) {
      for (const auto& kind : requests->get_object()) {
        corrupt_requests += number_at(kind.value(), {"by_status", "corruption"});
      }
    }
    add_count("requests", corrupt_requests, "request", "failed on corrupt data",
              "run `kvctl scrub` to find the corrupt tables");
    add_count("tables", number_at(stats, {"engine", "compaction_excluded_tables"}), "table",
              "excluded from compaction", "see the node's log for what is wrong with them");
    add_count("jobs", number_at(stats, {"engine", "compactions_failed"}), "compaction", "failed",
              "see the node's log for the cause");
  }
  void look_at_history(const json::value& status) {
    if (member_of(status, {"history"}) == nullptr) return;
    const auto gaps = static_cast<uint64_t>(number_at(status, {"history", "gaps"}));
    // It is only a warning, because the data is intact.
    findings_.push_back({"history", count_text(gaps, "gap") + " since startup",
                         gaps == 0 ? ""
                                   : "see the node's log for the cause; `kvctl status` shows how "
                                     "far back the history reaches",
                         true, gaps != 0});
  }
  void look_at_compaction(const json::value& status, const json::value& stats) {
    const std::string policy = text_at(status, {"engine", "quarantined_policy"});
    add("policy",
        policy.empty() ? "active" : policy + " is quarantined; the built-in policy is in use",
        policy.empty() ? ""
                       : "see the node's log for the error, then run `kvctl compaction use NAME`");
    add_count("plans", number_at(stats, {"engine", "jobs_refused"}), "compaction job",
              "rejected by the engine",
              "the policy has a bug; run `kvctl plugin validate` on its file");
  }
  void look_at_replication(const json::value& status) {
    const std::string strategy = text_at(status, {"replication", "strategy"});
    if (strategy.empty() || strategy == "none") return;
    const std::string corruption = text_at(status, {"replication", "status", "corruption"});
    if (!corruption.empty()) {
      add("replica", "corrupt: " + corruption,
          "wait until it is rebuilt from a peer; if no peer is healthy, stop the node and run "
          "`kvctl repair`");
    }
    const std::string others = text_at(status, {"replication", "members_with_other_limits"});
    if (!others.empty()) {
      add("limits", "size limits differ on " + others,
          "give all members the same [engine] max_key_size and max_value_size");
    }
    if (!leader_of(status).empty()) {
      add("leader", leader_of(status), {});
    } else if (member_of(status, {"replication", "status", "leader"}) != nullptr) {
      add("leader", "none is known",
          strategy == "leader-follower"
              ? "start the leader, or run `kvctl cluster promote NODE` for a running member"
              : "start a majority of the members; if they are lost for good, see `kvctl help "
                "cluster "
                "recover`");
    }
    look_at_peers(status);
  }
  void look_at_peers(const json::value& status) {
    std::string away;
    bool is_complete = true;
    for (const json::value* const peer : peers_of(status)) {
      const std::string connected = text_at(*peer, {"connected"});
      is_complete = is_complete && !connected.empty();
      if (connected == "false") away += (away.empty() ? "" : ", ") + text_at(*peer, {"id"});
    }
    if (!away.empty()) {
      add("peers", "not connected: " + away,
          "check that they are running and reachable; see `kvctl cluster status`");
    } else if (!is_complete || peers_of(status).empty()) {
      findings_.push_back(
          {"peers", "not examined: the node reports no connections to peers", {}, false});
    } else {
      add("peers", "all connected", {});
    }
  }
  void look_at_shard(const json::value& shards) {
    const std::string problem = text_at(shards, {"problem"});
    add("shard", problem.empty() ? "part of " + text_at(shards, {"shard"}) : problem,
        problem.empty() ? ""
                        : "run `kvctl shard status`, and see KvhostShardProblem in the runbook");
  }
  void look_at_security(const json::value& status) {
    if (text_at(status, {"node", "last_reload_failed"}) == "true") {
      add("reload", "the last reload failed, so the node still uses its earlier files",
          "see the node's log for the error, correct it, and send SIGHUP again");
    }
    const std::string others = text_at(status, {"replication", "members_with_other_access"});
    if (!others.empty()) {
      add("access", "the users or roles differ on " + others,
          "give all members the same users and roles, and send them SIGHUP");
    }
    if (const double dropped = number_at(status, {"security", "dropped_audit_events"});
        dropped > 0) {
      add_count("audit", dropped, "event", "dropped", "check the disk of the audit file");
    }
    const json::value* const certificates = member_of(status, {"security", "certificates"});
    if (certificates == nullptr || !certificates->is_array()) return;
    for (const json::value& certificate : certificates->get_array()) {
      if (const std::string flaw = text_at(certificate, {"flaw"}); !flaw.empty()) {
        add("certificate", text_at(certificate, {"file"}) + " " + flaw,
            "issue the certificate again, and send the node SIGHUP");
      }
      const double days = number_at(certificate, {"expires_in_seconds"}) / 86'400;
      add("certificate",
          text_at(certificate, {"file"}) +
              (days <= 0
                   ? " has expired"
                   : " expires in " + count_text(static_cast<uint64_t>(std::ceil(days)), "day")),
          days < kRenewalDays ? "replace the file, and send the node SIGHUP" : "");
    }
  }
  void look_at_plugins(const json::value& plugins) {
    const json::value* const list = member_of(plugins, {"plugins"});
    std::string failed;
    if (list != nullptr && list->is_array()) {
      for (const auto& plugin : list->get_array()) {
        if (text_at(plugin, {"state"}) == "changed") {
          add("plugin file", text_at(plugin, {"file"}) + " differs from the code that runs",
              "run `kvctl plugin reload`; a replication strategy needs a restart of the node");
        }
        if (text_at(plugin, {"state"}) != "failed") continue;
        failed += (failed.empty() ? "" : ", ") + text_at(plugin, {"file"});
      }
    }
    add("plugins", failed.empty() ? "none failed" : "failed: " + failed,
        failed.empty() ? "" : "run `kvctl plugin inspect` on each file");
  }

  std::vector<Finding> findings_;
};

}  // namespace

std::vector<Finding> examine_node(const NodeSections& sections) {
  return Examination().run(sections);
}

bool has_backup_service(const NodeSections& sections) {
  return std::ranges::any_of(array_at(sections.plugins, {"plugins"}), [](const auto& one) {
    const std::string state = text_at(one, {"state"});
    return text_at(one, {"id"}) == "org.kvhost.service-backup" &&
           (state == "loaded" || state == "changed");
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
  for (const auto& [check, found, remedy, is_examined, is_warning] : findings) {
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

std::vector<const json::value*> peers_of(const json::value& status) {
  std::vector<const json::value*> others;
  for (const json::value& peer : array_at(status, {"replication", "status", "peers"})) {
    if (text_at(peer, {"id"}) != text_at(status, {"node", "id"})) others.push_back(&peer);
  }
  return others;
}

std::string leader_of(const json::value& status) {
  if (text_at(status, {"replication", "role"}) == "leader") return text_at(status, {"node", "id"});
  const std::string id = text_at(status, {"replication", "status", "leader"});
  for (const json::value* const peer : peers_of(status)) {
    if (text_at(*peer, {"id"}) == id && text_at(*peer, {"connected"}) == "false") return {};
  }
  return id.empty() ? text_at(status, {"replication", "leader"}) : id;
}

}  // namespace kvhost::support
