// The sections "status" and "ready", which the store writes and kvctl reads.
//
// Threads:   values.
#pragma once

#include "diagnosis/cluster_view.hpp"
#include "diagnosis/disk_health.hpp"
#include "diagnosis/encryption_summary.hpp"
#include "diagnosis/filter_summary.hpp"
#include "diagnosis/json_struct.hpp"
#include "diagnosis/plugin_trouble.hpp"
#include "kvhost/abi/replication.h"

namespace kvhost::support {

struct NodeSummary {
  std::string id;
  std::string version;
  std::optional<std::string> oldest_release;  // to which it can return; absent before 0.6.0
  std::optional<int64_t> clock_skew_ms;
  int64_t max_clock_leap_ms = 0;
  bool last_reload_failed = false;
  uint64_t disk_free_bytes = 0;
  uint64_t disk_size_bytes = 0;
  uint64_t last_backup_ms = 0;
  std::string state;
  std::string instance;  // distinguishes two nodes with one id from one with two addresses
  uint64_t uptime_seconds = 0;
  // Each is absent if there is nothing to report.
  std::optional<std::vector<std::string>> pending_restart;
  std::optional<bool> config_changed;  // the file, since the node last read it
};
BOOST_DESCRIBE_STRUCT(NodeSummary, (),
                      (id, version, clock_skew_ms, max_clock_leap_ms, last_reload_failed,
                       disk_free_bytes, disk_size_bytes, last_backup_ms, state, instance,
                       uptime_seconds, oldest_release, pending_restart, config_changed))

struct LevelSummary {
  uint64_t level = 0;
  uint64_t runs = 0;
  uint64_t files = 0;
  uint64_t bytes = 0;
};
BOOST_DESCRIBE_STRUCT(LevelSummary, (), (level, runs, files, bytes))

struct Quarantine {
  std::string policy;
  std::string reason;
};
BOOST_DESCRIBE_STRUCT(Quarantine, (), (policy, reason))

struct EngineSummary {
  boost::json::value background_error;  // null, or an error for prose_of()
  uint64_t version = 0;
  uint64_t now_ms = 0;
  uint64_t memtable_bytes = 0;
  uint64_t immutable_memtables = 0;
  uint64_t wal_segments = 0;
  uint64_t block_cache_bytes = 0;
  uint64_t tables = 0;
  uint64_t table_bytes = 0;
  std::vector<LevelSummary> levels;
  std::string compaction_policy;
  boost::json::value quarantined_policy;  // null, or a Quarantine
  uint64_t pending_compaction_bytes = 0;
  double write_amplification = 0;
};
BOOST_DESCRIBE_STRUCT(EngineSummary, (),
                      (background_error, version, now_ms, memtable_bytes, immutable_memtables,
                       wal_segments, block_cache_bytes, tables, table_bytes, levels,
                       compaction_policy, quarantined_policy, pending_compaction_bytes,
                       write_amplification))

struct DatabaseSummary {
  std::string id;
  std::string incarnation;
  std::vector<std::string> ancestors;
  uint64_t first_version = 0;
  bool predates_ids = false;
};
BOOST_DESCRIBE_STRUCT(DatabaseSummary, (),
                      (id, incarnation, ancestors, first_version, predates_ids))

struct HistorySummary {
  uint64_t floor_version = 0;
  uint64_t floor_ms = 0;
  uint64_t files = 0;
  uint64_t bytes = 0;
  uint64_t gaps = 0;
};
BOOST_DESCRIBE_STRUCT(HistorySummary, (), (floor_version, floor_ms, files, bytes, gaps))

BOOST_DESCRIBE_STRUCT(ViewPeer, (),
                      (id, address, instance, problem, vote, connected, match_index, lag))
BOOST_DESCRIBE_STRUCT(ClusterView, (),
                      (membership, cluster, leader, address, instance, term, term_text, last_index,
                       last_batch_index, commit_index, leader_commit_index, write_quorum,
                       lacks_quorum, obstacle, serves_reads, corruption, has_failed, is_alone,
                       peers, last_term))

struct PeerStatus {
  std::string id;
  std::string address;
  std::optional<bool> connected;
  std::optional<uint64_t> lag;
  uint64_t match_index = 0;
  std::string role;
  std::string state;
  std::string problem;
  std::string raft_id;
  bool stays_learner = false;
  bool self = false;
};
BOOST_DESCRIBE_STRUCT(PeerStatus, (),
                      (id, address, connected, lag, match_index, role, state, problem, raft_id,
                       stays_learner, self))

// A node of a separately formed cluster with the same cluster_id, which was recently in contact.
struct RivalStatus {
  std::string id;
  std::optional<bool> has_leader;  // absent if its release does not say
};
BOOST_DESCRIBE_STRUCT(RivalStatus, (), (id, has_leader))

// The JSON of a strategy without a typed view. Apart from `rivals`, which only `doctor` reports,
// only the conversion to a ClusterView reads it.
struct StrategyStatus {
  std::string role;
  std::optional<std::string> leader;
  boost::json::value term;
  boost::json::value epoch;
  std::optional<uint64_t> commit_index;
  std::optional<uint64_t> last_index;
  std::optional<uint64_t> last_batch_index;
  std::optional<uint64_t> leader_commit_index;
  uint64_t applied_index = 0;
  std::optional<bool> member;
  bool serves_reads = false;
  std::string cluster_id;
  std::string incarnation;
  std::string formation;
  std::string raft_id;
  std::string listen;
  std::string obstacle;
  std::string corruption;
  std::optional<bool> lacks_quorum;
  uint64_t write_quorum = 0;
  std::optional<bool> is_write_quorum_fixed;
  std::vector<PeerStatus> peers;  // may include the node itself
  std::vector<RivalStatus> rivals;
};
BOOST_DESCRIBE_STRUCT(StrategyStatus, (),
                      (role, leader, term, epoch, commit_index, last_index, last_batch_index,
                       leader_commit_index, applied_index, member, serves_reads, cluster_id,
                       incarnation, formation, raft_id, listen, obstacle, corruption, lacks_quorum,
                       write_quorum, is_write_quorum_fixed, peers, rivals))

// The strategy "none" has only the first three members.
struct ReplicationSummary {
  std::string strategy;
  std::optional<uint64_t> strategy_changes;  // absent before the first
  // What the configuration named when it was last read, if that is another strategy.
  std::optional<std::string> configured_strategy;
  std::optional<std::string> role;
  std::optional<std::string> leader;
  std::optional<bool> own_log;
  std::optional<uint64_t> applied_index;
  std::optional<uint64_t> durable_index;
  std::optional<bool> may_bootstrap;
  std::optional<uint64_t> feature_level;
  std::optional<std::string> members_with_other_limits;
  std::optional<std::string> members_with_other_access;
  std::optional<std::string> members_with_other_forwarding;  // absent if there are none
  std::optional<std::vector<std::string>> members_ready_for_reads;
  std::optional<boost::json::value> member_endpoints;  // addresses by node id and transport
  FromPlugin<StrategyStatus> status;
  // Older nodes lack these two, so read them with has_trait() and view_of().
  std::optional<std::vector<std::string>> traits;
  std::optional<ClusterView> view;
};
BOOST_DESCRIBE_STRUCT(ReplicationSummary, (),
                      (strategy, strategy_changes, configured_strategy, role, leader, own_log,
                       applied_index, durable_index, may_bootstrap, feature_level,
                       members_with_other_limits, members_with_other_access,
                       members_with_other_forwarding, members_ready_for_reads, member_endpoints,
                       status, traits, view))

// `trait` is one or more of KVH_TRAIT_….
bool has_trait(const ReplicationSummary& replication, uint64_t trait);

struct TransportDetails {
  std::optional<int64_t> tracked_space;
};
BOOST_DESCRIBE_STRUCT(TransportDetails, (), (tracked_space))

struct TransportSummary {
  std::string name;
  std::vector<std::string> addresses;
  bool tls = false;
  FromPlugin<TransportDetails> info;
};
BOOST_DESCRIBE_STRUCT(TransportSummary, (), (name, addresses, tls, info))

struct CertificateSummary {
  std::string use;
  std::string file;
  std::string flaw;
  int64_t expires_in_seconds = 0;
};
BOOST_DESCRIBE_STRUCT(CertificateSummary, (), (use, file, flaw, expires_in_seconds))

struct SecuritySummary {
  std::string mode;
  std::vector<CertificateSummary> certificates;
  uint64_t dropped_audit_events = 0;
  std::optional<uint64_t> stored_users_revision;
};
BOOST_DESCRIBE_STRUCT(SecuritySummary, (),
                      (mode, certificates, dropped_audit_events, stored_users_revision))

BOOST_DESCRIBE_STRUCT(RebuildState, (), (obstacle, replicas_differ, lacks_space, lacks_source))
BOOST_DESCRIBE_STRUCT(DiskHealth, (),
                      (hangs, hanging_members, pulse_failure, refused_members, refused_by,
                       replacement, replacing_members, damaged_directory, corrupt_table, rebuilds,
                       last_comparison_ms, differing_members, is_withdrawn, withdrawn_members,
                       is_rolled_back, rebuild, copy_obstacle, is_last_scrub_clean,
                       withdrawal_obstacle, skips_comparisons))

BOOST_DESCRIBE_STRUCT(PluginTrouble, (), (plugin, component, faults, hang, may_block))

struct PaceSummary {
  uint64_t slow_syncs = 0;  // of the log, in the last minute
  double slow_sync_seconds = 0;
  uint64_t stuck_log_seconds = 0;  // for how long writes have waited without a commit
};
BOOST_DESCRIBE_STRUCT(PaceSummary, (), (slow_syncs, slow_sync_seconds, stuck_log_seconds))

struct NodeStatus {
  NodeSummary node;
  Nullable<EngineSummary> engine;
  Nullable<DatabaseSummary> database;
  std::optional<HistorySummary> history;
  ReplicationSummary replication;
  std::optional<std::string> shard;
  std::vector<TransportSummary> transports;
  SecuritySummary security;
  uint64_t sessions = 0;
  uint64_t pending_calls = 0;
  std::vector<FilterSummary> filters;
  std::optional<DiskHealth> disk;                             // absent before 0.5.0
  std::optional<std::vector<PluginTrouble>> plugin_troubles;  // absent if there are none
  std::optional<PaceSummary> pace;                            // absent before 0.6.0
  // Absent unless it is configured, or has been in use.
  std::optional<EncryptionSummary> encryption;
};
BOOST_DESCRIBE_STRUCT(NodeStatus, (),
                      (node, engine, database, history, replication, shard, transports, security,
                       sessions, pending_calls, filters, disk, plugin_troubles, pace, encryption))

ClusterView view_of(const NodeStatus& status);

struct NodeReadiness {
  bool ready = false;
  std::string state;
  std::vector<std::string> reasons;
  bool ready_for_reads = false;
};
BOOST_DESCRIBE_STRUCT(NodeReadiness, (), (ready, state, reasons, ready_for_reads))

}  // namespace kvhost::support
