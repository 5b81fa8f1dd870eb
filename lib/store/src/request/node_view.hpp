// What the store asks of the node around it, for `info` sections and administrators' commands.
//
// Threads:   any, concurrently.
// Lifetime:  outlives the facade's last call.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "diagnosis/disk_health.hpp"
#include "diagnosis/filter_summary.hpp"
#include "diagnosis/plugin_trouble.hpp"
#include "kvhost/abi/store.h"
#include "kvhost/result.hpp"
#include "support/reply_account.hpp"

namespace kvhost::host {

struct TransportFacts {
  std::string name;
  std::vector<std::string> addresses;
  std::string info_json;  // one JSON object; may be empty
  bool uses_tls = false;
};

// What the configuration says about a node that has not started.
struct PlannedNode {
  std::string id;
  std::string strategy;
  uint64_t traits = 0;
  std::vector<TransportFacts> transports;
  std::string config_json;
};

struct CertificateExpiry {
  std::string use;  // server, client_ca, peer, peer_ca or shard
  std::string file;
  int64_t expires_at_s = 0;  // Unix time
  std::string flaw{};        // why clients or peers will probably reject it
};

struct NodeFindings {
  // The system clock minus the store's time, and how much of that is tolerated.
  int64_t clock_skew_ms = 0;
  int64_t max_clock_leap_ms = 0;
  uint64_t feature_level = 1;
  std::string members_with_other_limits;
  uint64_t dropped_log_lines = 0;
  uint64_t dropped_audit_events = 0;
  std::string members_with_other_access{};
  std::vector<CertificateExpiry> certificates{};
  bool has_last_reload_failed = false;
  uint64_t disk_free_bytes = 0;
  uint64_t disk_size_bytes = 0;
  uint64_t last_backup_ms = 0;  // Unix time; 0 = none is known
  bool may_bootstrap = false;
  // The revision that is in force. None without [security] stored_users.
  std::optional<uint64_t> stored_users_revision{};
  uint64_t strategy_changes = 0;
  std::optional<std::string> configured_strategy{};  // if it is not the running one
};

struct DiskObstacle {
  std::string reason;
  bool spares_reads = false;
};

struct UsersEdit {
  std::optional<std::string> record;  // none if nothing changes
  std::string answer;                 // a JSON object
};

class NodeView {
 public:
  virtual ~NodeView() = default;
  virtual std::string node_id() const = 0;
  virtual std::string host_version() const = 0;
  virtual std::vector<TransportFacts> transports() const = 0;
  // In the order of the chain.
  virtual std::vector<support::FilterSummary> filters() const { return {}; }
  // Why the node cannot serve, beside what the store itself knows; empty = it can.
  virtual std::vector<std::string> not_ready_reasons() const { return {}; }
  virtual std::vector<support::PluginTrouble> plugin_troubles() const { return {}; }
  // Why the node should be restarted.
  virtual std::optional<std::string> liveness_failure() const { return std::nullopt; }
  // See kvh_session_info.forwarded_for.
  virtual Result<std::string> forwarded_client(kvh_net_connection* /*connection*/,
                                               std::string_view /*forwarded_for*/) {
    return Status(StatusCode::NOT_SUPPORTED, "this store is not attached to a node");
  }
  // Closes a connection of the network service. It does not block.
  virtual void disconnect(kvh_net_connection* /*connection*/) {}
  // The sections "plugins" and "config", as JSON texts.
  virtual std::string plugins_json() const = 0;
  virtual std::string config_json() const = 0;
  // Puts another compaction policy to work, under load. `options` are lines of TOML, or an inline
  // table; empty: those of the file where it names this policy, else the defaults. May block (runs
  // on the background lane).
  virtual Status use_compaction(std::string_view name, std::string_view options) = 0;
  // Whether a restart would select the running policy with the same options. May block.
  virtual bool is_policy_configured() { return false; }
  // Replaces the running components whose files have changed, or only the one that `name` names.
  // Returns a JSON object. May block.
  virtual Result<std::string> reload_plugins(std::string_view /*name*/) {
    return Status(StatusCode::NOT_SUPPORTED, "this store is not attached to a node");
  }
  // `path` is "", "NAME" or "NAME/COMMAND". The first two describe services, and the last one runs
  // a command. Returns a JSON object. May block.
  virtual Result<std::string> call_service(std::string_view /*path*/,
                                           std::string_view /*arguments*/) {
    return Status(StatusCode::NOT_SUPPORTED, "this store is not attached to a node");
  }
  // Executes a step of the command "change-strategy". Returns a JSON object. May block.
  virtual Result<std::string> change_strategy(std::string_view /*arguments*/) {
    return Status(StatusCode::NOT_SUPPORTED, "this store is not attached to a node");
  }
  // What the command "users" makes of the record of the stored users.
  virtual Result<UsersEdit> edit_users(std::string_view /*record*/,
                                       std::string_view /*arguments*/) const {
    return Status(StatusCode::NOT_SUPPORTED, "this store is not attached to a node");
  }
  virtual NodeFindings findings() const { return {}; }
  virtual support::DiskHealth disk_health() const { return {}; }
  // Why a bad disk keeps the node from being ready.
  virtual std::optional<DiskObstacle> disk_obstacle() const { return std::nullopt; }
  // The cluster has removed or rejected this node, so its data is not kept up to date.
  virtual bool is_expelled() const { return false; }
  // Makes the store follow the system clock after a leap.
  virtual Status accept_clock() { return {}; }
  // Records that a backup of this node has just been verified. May block.
  virtual Status note_backup() { return {}; }
  // See Members::is_level_settled().
  virtual bool is_level_settled(int64_t /*since_ms*/) const { return true; }
  // See Log::flush().
  virtual bool flush_log() { return true; }
  // See Members::endpoints().
  virtual std::map<std::string, std::string> member_endpoints() const { return {}; }
  // Null if the replies of this connection do not count against a budget.
  virtual std::shared_ptr<support::ReplyAccount> reply_account(kvh_net_connection* /*connection*/) {
    return nullptr;
  }
};

}  // namespace kvhost::host
