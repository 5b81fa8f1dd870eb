// The sections "stats" and "lsm", which the store writes and kvctl reads.
//
// Threads:   values.
#pragma once

#include "diagnosis/node_status.hpp"

namespace kvhost::support {

struct Durations {
  uint64_t count = 0;
  double mean_seconds = 0, p50_seconds = 0, p99_seconds = 0, p999_seconds = 0;
};
BOOST_DESCRIBE_STRUCT(Durations, (), (count, mean_seconds, p50_seconds, p99_seconds, p999_seconds))

struct ForegroundStats {
  uint64_t gets = 0, get_hits = 0, puts = 0, deletes = 0, range_deletes = 0, increments = 0,
           batches = 0, condition_failures = 0, iterators = 0, memtable_bytes = 0,
           memtable_entries = 0, immutable_memtables = 0, block_cache_bytes = 0,
           block_cache_capacity_bytes = 0, filter_and_fence_bytes = 0, wal_bytes_written = 0,
           wal_records = 0, wal_syncs = 0, wal_segments = 0;
  Durations wal_sync_duration;
  std::vector<LevelSummary> levels;
  uint64_t tables = 0, table_bytes = 0, pending_compaction_bytes = 0, snapshots = 0;
};
BOOST_DESCRIBE_STRUCT(ForegroundStats, (),
                      (gets, get_hits, puts, deletes, range_deletes, increments, batches,
                       condition_failures, iterators, memtable_bytes, memtable_entries,
                       immutable_memtables, block_cache_bytes, block_cache_capacity_bytes,
                       filter_and_fence_bytes, wal_bytes_written, wal_records, wal_syncs,
                       wal_segments, wal_sync_duration, levels, tables, table_bytes,
                       pending_compaction_bytes, snapshots))

struct BackgroundStats {
  uint64_t user_bytes_written = 0;
  double write_amplification = 0;
  uint64_t flushes = 0, flush_bytes_written = 0, compactions = 0, compactions_failed = 0,
           compaction_excluded_tables = 0, compaction_bytes_read = 0, compaction_bytes_written = 0,
           entries_dropped_shadowed = 0, entries_dropped_deleted = 0, entries_dropped_expired = 0,
           entries_expired_reclaimed = 0;
  double expiry_lag_seconds = 0;
  uint64_t policy_faults = 0, jobs_refused = 0, scrub_runs = 0, scrub_tables = 0, scrub_bytes = 0,
           scrub_damaged_tables = 0, cache_hits = 0, cache_misses = 0, cache_evictions = 0,
           filter_useful = 0, filter_passed = 0, filter_false_positives = 0;
  double slowdown_debt_seconds = 0, stall_memtables_seconds = 0, stall_no_space_seconds = 0;
  uint64_t version = 0, now_ms = 0;
  std::string compaction_policy;
};
BOOST_DESCRIBE_STRUCT(BackgroundStats, (),
                      (user_bytes_written, write_amplification, flushes, flush_bytes_written,
                       compactions, compactions_failed, compaction_excluded_tables,
                       compaction_bytes_read, compaction_bytes_written, entries_dropped_shadowed,
                       entries_dropped_deleted, entries_dropped_expired, entries_expired_reclaimed,
                       expiry_lag_seconds, policy_faults, jobs_refused, scrub_runs, scrub_tables,
                       scrub_bytes, scrub_damaged_tables, cache_hits, cache_misses, cache_evictions,
                       filter_useful, filter_passed, filter_false_positives, slowdown_debt_seconds,
                       stall_memtables_seconds, stall_no_space_seconds, version, now_ms,
                       compaction_policy))

// One object in JSON. It has two parts because BOOST_DESCRIBE_STRUCT takes at most 52 members.
struct EngineStats : ForegroundStats, BackgroundStats {};
BOOST_DESCRIBE_STRUCT(EngineStats, (ForegroundStats, BackgroundStats), ())

struct RequestStats {
  ByName<uint64_t> by_status;
  Durations duration;
};
BOOST_DESCRIBE_STRUCT(RequestStats, (), (by_status, duration))

struct StoreStats {
  ByName<uint64_t> operations;
  ByName<RequestStats> requests;
  uint64_t sessions = 0, snapshots = 0, cursors = 0, in_flight_write_bytes = 0,
           duplicate_requests = 0;
};
BOOST_DESCRIBE_STRUCT(StoreStats, (),
                      (operations, requests, sessions, snapshots, cursors, in_flight_write_bytes,
                       duplicate_requests))

struct NodeStats {
  EngineStats engine;
  StoreStats store;
  uint64_t pending_calls = 0;
};
BOOST_DESCRIBE_STRUCT(NodeStats, (), (engine, store, pending_calls))

struct LsmFile {
  uint64_t id = 0, bytes = 0;
  std::string smallest_key, largest_key;
  uint64_t min_sequence = 0, max_sequence = 0, entries = 0, tombstones = 0, range_deletes = 0,
           ttl_entries = 0, created_at_ms = 0;
  bool busy = false;
};
BOOST_DESCRIBE_STRUCT(LsmFile, (),
                      (id, bytes, smallest_key, largest_key, min_sequence, max_sequence, entries,
                       tombstones, range_deletes, ttl_entries, created_at_ms, busy))

struct LsmRun {
  uint64_t id = 0, level = 0, bytes = 0;
  std::vector<LsmFile> files;
};
BOOST_DESCRIBE_STRUCT(LsmRun, (), (id, level, bytes, files))

struct LsmTree {
  std::string policy;
  uint64_t now_ms = 0, version = 0, snapshots = 0;
  std::vector<LsmRun> runs;
  std::optional<uint64_t> memtable_bytes;
};
BOOST_DESCRIBE_STRUCT(LsmTree, (), (policy, now_ms, version, snapshots, runs, memtable_bytes))

}  // namespace kvhost::support
