// doctor: what is wrong with a node, in the order in which one would look, and what to do about it.
#include <algorithm>
#include <cmath>
#include <string>
#include <vector>

#include "cluster_view.hpp"
#include "command_table.hpp"
#include "doctor.hpp"
#include "json_path.hpp"
#include "kvhost/size_text.hpp"
#include "text.hpp"

namespace kvhost::kvctl {

namespace json = boost::json;

namespace {

// Of the time since the start. A burst of writes may have to wait for a moment on a healthy node.
constexpr double kUsualStalls = 0.01;

constexpr double kRenewalDays = 30;
// A disk counts as almost full if it is below both limits.
constexpr double kLeastFreeShare = 0.05;
constexpr double kLeastFreeBytes = 256 << 20;

class Examination {
 public:
  Examination(const Member& member, std::chrono::steady_clock::time_point deadline)
      : member_(member), deadline_(deadline) {}

  Status run() {
    KVHOST_TRY_ASSIGN(const auto ready, ask("ready"));
    const json::value& status = member_.status;
    KVHOST_TRY_ASSIGN(const auto stats, ask("stats"));
    KVHOST_TRY_ASSIGN(const auto plugins, ask("plugins"));
    add("connection", "the node responds", {});
    look_at_readiness(ready);
    look_at_writes(status, stats);
    look_at_clock(status);
    look_at_disk(status);
    look_at_data(stats);
    look_at_history(status);
    look_at_compaction(status, stats);
    look_at_replication(status);
    if (member_of(status, {"shard"}) != nullptr) KVHOST_TRY(look_at_shard());
    look_at_security(status);
    look_at_plugins(plugins);
    look_at_backups(plugins);
    return {};
  }
  const std::vector<Finding>& findings() const { return findings_; }

 private:
  // A section that this node does not have is an empty one.
  Result<json::value> ask(std::string_view section) {
    auto value = ask_section(*member_.client, section, time_until(deadline_));
    if (!value && value.error().code() == StatusCode::UNKNOWN_ROUTE) return json::value();
    return value;
  }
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
    const std::string by = human_duration(static_cast<uint64_t>(std::abs(skew_ms)));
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
    if (!member_.leader().empty()) {
      add("leader", member_.leader(), {});
    } else if (member_of(status, {"replication", "status", "leader"}) != nullptr) {
      add("leader", "none is known",
          "start a majority of the members; if they are lost for good, see `kvctl help cluster "
          "recover`");
    }
    look_at_peers();
  }
  void look_at_peers() {
    std::string away;
    bool is_complete = true;
    for (const json::value* const peer : member_.peers()) {
      const std::string connected = text_at(*peer, {"connected"});
      is_complete = is_complete && !connected.empty();
      if (connected == "false") away += (away.empty() ? "" : ", ") + text_at(*peer, {"id"});
    }
    if (!away.empty()) {
      add("peers", "not connected: " + away,
          "check that they are running and reachable; see `kvctl cluster status`");
    } else if (!is_complete || member_.peers().empty()) {
      findings_.push_back(
          {"peers", "not examined: the node reports no connections to peers", {}, false});
    } else {
      add("peers", "all connected", {});
    }
  }
  Status look_at_shard() {
    KVHOST_TRY_ASSIGN(const auto shards, ask("shards"));
    const std::string problem = text_at(shards, {"problem"});
    add("shard", problem.empty() ? "part of " + text_at(shards, {"shard"}) : problem,
        problem.empty() ? ""
                        : "run `kvctl shard status`, and see KvhostShardProblem in the runbook");
    return {};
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
  void look_at_backups(const json::value& plugins) {
    const bool is_loaded = std::ranges::any_of(array_at(plugins, {"plugins"}), [](const auto& one) {
      const std::string state = text_at(one, {"state"});
      return text_at(one, {"id"}) == "org.kvhost.service-backup" &&
             (state == "loaded" || state == "changed");
    });
    if (!is_loaded) return;
    client::CallOptions options;
    options.timeout = std::max(time_until(deadline_), std::chrono::milliseconds(1));
    const auto answer = member_.client->command("service/backup/status", "{}", options);
    if (!answer && answer.error().code() == StatusCode::UNKNOWN_ROUTE) return;
    if (!answer) {
      findings_.push_back({"backups", "not examined: " + answer.error().message(), {}, false});
      return;
    }
    boost::system::error_code ignored;  // the member is then missing
    const std::string problems = text_at(json::parse(*answer, ignored), {"problems"});
    add("backups", problems.empty() ? "none is failing" : problems,
        problems.empty() ? "" : "fix the cause, then run `kvctl service backup now`");
  }

  const Member& member_;
  const std::chrono::steady_clock::time_point deadline_;
  std::vector<Finding> findings_;
};

// Returns the problems of a member other than the one that was asked first, or one line if it has
// none.
std::vector<Finding> findings_of_other(const Member& member,
                                       std::chrono::steady_clock::time_point deadline) {
  const std::string name = member.node().empty() ? member.endpoint : member.node();
  Examination examination(member, deadline);
  const Status examined = member.reached() ? examination.run() : member.failure;
  if (examined.reason() == KVH_REASON_CERTIFICATE_REJECTED ||
      examined.reason() == KVH_REASON_CERTIFICATE_REQUIRED) {
    return {{name, examined.message(), "check the member's server certificate"}};
  }
  // A member in protected mode refuses kvctl although it is healthy. A dead one shows under
  // "peers".
  if (!examined.is_ok()) return {{name, "not examined: " + examined.message(), {}, false}};
  std::vector<Finding> problems;
  for (const Finding& finding : examination.findings()) {
    if (!finding.remedy.empty())
      problems.push_back({name + " " + finding.check, finding.found, finding.remedy});
  }
  if (problems.empty()) problems.push_back({name, "the same checks found no problem", {}});
  return problems;
}

}  // namespace

Status run_doctor(Invocation& call) {
  const auto deadline = std::chrono::steady_clock::now() + call.timeout;
  // A member that hangs must leave time to examine the others.
  const std::vector<Member> members = look_at_cluster(call, call.timeout * 2 / 3);
  const auto first = std::ranges::find_if(members, &Member::reached);
  if (first == members.end()) return nobody_answers(members);
  Examination examination(*first, deadline);
  KVHOST_TRY(examination.run());
  std::vector<Finding> findings = examination.findings();
  for (const Member& member : members) {
    if (&member != &*first)
      std::ranges::move(findings_of_other(member, deadline), std::back_inserter(findings));
  }
  look_at_group(members, findings);
  if (member_of(first->status, {"shard"}) != nullptr) {
    call.endpoints = {first->endpoint};
    call.timeout = std::max(time_until(deadline), call.timeout / 3);
    look_at_all_shards(call, findings);
  }
  std::size_t wrong = 0;
  json::array list;
  std::vector<std::vector<std::string>> rows = {{"", "CHECK", "FOUND"}};
  for (const auto& [check, found, remedy, is_examined, is_warning] : findings) {
    const bool is_ok = remedy.empty() || is_warning;
    wrong += is_ok ? 0 : 1;
    list.push_back(json::object{{"check", check},
                                {"ok", is_ok},
                                {"found", found},
                                {"remedy", remedy},
                                {"examined", is_examined},
                                {"warning", is_warning}});
    const char* const sign = is_ok ? "ok" : "!!";
    rows.push_back({is_warning ? "??" : is_examined ? sign : "--", check, found});
    // On its own line, so that one long finding does not widen every row.
    if (!remedy.empty()) rows.push_back({"", "", "what to do: " + remedy});
  }
  if (call.format == Format::kJson) {
    call.streams.out << json::serialize(json::object{{"healthy", wrong == 0}, {"findings", list}})
                     << '\n';
  } else {
    call.print_table(rows);
  }
  call.special_exit = wrong == 0 ? 0 : 1;
  return {};
}

// Reserved names: scripts that use them learn what does instead.
}  // namespace kvhost::kvctl
