// Facts about the node around the store, which its owners report (node_owners.hpp).
//
// Threads:   values.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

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
  uint64_t dropped_audit_events = 0;
  std::string members_with_other_access{};
  std::string members_with_other_forwarding{};
  std::vector<std::string> members_ready_for_reads{};
  std::vector<CertificateExpiry> certificates{};
  bool has_last_reload_failed = false;
  uint64_t disk_free_bytes = 0;
  uint64_t disk_size_bytes = 0;
  uint64_t last_backup_ms = 0;  // Unix time; 0 = none is known
  bool may_bootstrap = false;
  // The revision that is in force. None without [security] stored_users.
  std::optional<uint64_t> stored_users_revision{};
  // The changes that the last reload could not apply.
  std::vector<std::string> pending_restart{};
  bool has_config_changed = false;  // since the node last read its file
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

}  // namespace kvhost::host
