// Calls for operators and tests: flush, compact, checkpoint, resume, figures.
#include <algorithm>

#include "backup/checkpoint.hpp"
#include "engine/engine_impl.hpp"
#include "engine/memory_guard.hpp"
#include "format/space_key.hpp"
#include "kvhost/engine/change_history.hpp"
#include "verify/manifest_rewrite.hpp"
#include "version/identity_rules.hpp"

namespace kvhost::engine {

namespace {

constexpr std::chrono::milliseconds kFlushCheck{50};

}  // namespace

Status EngineImpl::flush() {
  const EngineUse in_use = use();
  if (!in_use) return refuse_closed();
  return flush_everything();
}

Status EngineImpl::flush_everything() {
  queue_.lead();
  const Status switched = or_out_of_memory([&]() -> Status {
    commit_->switch_memtable();
    return Status::ok();
  });
  const uint64_t newest_immutable = memtables_->active().id - 1;
  queue_.give_up_lead();
  KVHOST_TRY(switched);
  while (memtables_->flushed_id() < newest_immutable) {
    KVHOST_TRY(errors_.refusal().with_context("flush"));
    memtables_->wait_until_flushed(newest_immutable, kFlushCheck);
  }
  return Status::ok();
}

Status EngineImpl::jump(std::optional<SequenceNumber> target) {
  const EngineUse in_use = use();
  if (!in_use) return refuse_closed();
  // A strategy's batches that are replayed after a crash must get the numbers that they had.
  KVHOST_TRY(flush_everything());
  queue_.lead();
  if (target && *target <= last_sequence()) {
    queue_.give_up_lead();
    return {};
  }
  const SequenceNumber last =
      target.value_or(sequence_after_loss(last_sequence(), clock_.wall_ms()));
  VersionEdit edit;
  // The numbers that are reserved for unsynced writes may reach beyond the target.
  edit.reserved_sequence = std::max(last, versions_->state().reserved_sequence);
  if (!target) edit.identity = next_incarnation(versions_->identity(), last);
  const Status reserved = versions_->log_and_apply(edit).status();
  if (reserved) {
    if (history_ != nullptr) history_->follow(versions_->identity(), last);
    const SequenceNumber before = visible_.exchange(last);
    if (environment_.history != nullptr) environment_.history->reset(before, last);
  } else if (target) {
    errors_.report("skipping versions", reserved);
  }
  queue_.give_up_lead();
  return reserved;
}

DatabaseIdentity EngineImpl::identity() {
  const EngineUse in_use = use();
  return in_use ? versions_->identity() : DatabaseIdentity();
}

Status EngineImpl::sync_wal() {
  const EngineUse in_use = use();
  if (!in_use) return refuse_closed();
  return wal_ == nullptr ? Status::ok() : wal_->sync();
}

Status EngineImpl::compact(const std::optional<Range>& range) {
  const EngineUse in_use = use();
  if (!in_use) return refuse_closed();
  KVHOST_TRY(flush_everything());
  if (!range) return compaction_->compact_range({}, {});
  const std::string start = space_key(range->space, range->start);
  const std::string end =
      range->end ? space_key(range->space, *range->end) : space_end_key(range->space);
  if (start >= end) return Status::ok();
  return compaction_->compact_range(start, end);
}

Status EngineImpl::wait_until_idle() {
  return wait_until_idle_unless([] { return false; });
}

Status EngineImpl::wait_until_idle_unless(const std::function<bool()>& is_cancelled) {
  const EngineUse in_use = use();
  if (!in_use) return refuse_closed();
  while (!memtables_->is_all_flushed() || overdue_memtable_.load() != 0) {
    KVHOST_TRY(errors_.refusal());
    if (is_cancelled()) return {StatusCode::CANCELLED, "the wait for flushes was cancelled"};
    bound_log_late();
    memtables_->wait_until_all_flushed(kFlushCheck);
  }
  KVHOST_TRY(compaction_->wait_until_idle(is_cancelled));
  versions_->remove_obsolete_files();
  versions_->wait_for_removals();
  return Status::ok();
}

void EngineImpl::set_policy(std::shared_ptr<CompactionPolicy> policy, std::string name) {
  const EngineUse in_use = use();
  if (in_use) compaction_->set_policy(std::move(policy), std::move(name));
}

Status EngineImpl::checkpoint(const std::string& directory) {
  const EngineUse in_use = use();
  if (!in_use) return refuse_closed();
  // With everything in tables no log has to be copied.
  KVHOST_TRY(flush_everything());
  // The second of two with one name finds the first one's.
  const MutexLock one_at_a_time(checkpoint_mutex_);
  return write_checkpoint(files_, *versions_, directory);
}

Result<ScrubReport> EngineImpl::scrub(const ScrubOptions& options) {
  const EngineUse in_use = use();
  if (!in_use) return refuse_closed();
  Result<ScrubReport> report = scrubber_->run(options);
  if (report && report->damage.empty() && options.only_table.empty()) compaction_->readmit_tables();
  return report;
}

Status EngineImpl::resume() {
  const EngineUse in_use = use();
  if (!in_use) return refuse_closed();
  if (!errors_.any()) return Status::ok();
  if (watch_ != nullptr) KVHOST_TRY(watch_->check_directories().with_context("resume"));
  KVHOST_TRY(versions_->resume());
  queue_.lead();
  const auto store_and_rotate = [&]() -> Status {
    // What is only in the log beyond its durable end must be in tables before that end is given up.
    commit_->switch_memtable();
    while (memtables_->immutable_count() > 0) KVHOST_TRY(flusher_->flush_oldest());
    if (wal_ == nullptr) return Status::ok();
    KVHOST_TRY(wal_->rotate(/*may_give_up=*/true));
    // All is in tables. The segment that failed may be gone with its disk: nothing asks for it
    // again.
    VersionEdit edit;
    edit.log_start = wal_->writer().end_position();
    return versions_->log_and_apply(edit).status();
  };
  const Status resumed = or_out_of_memory(store_and_rotate);
  if (resumed.is_ok()) errors_.clear("resumed by the operator");
  queue_.give_up_lead();
  return resumed.with_context("resume");
}

Statistics EngineImpl::statistics() {
  Statistics result;
  const EngineUse in_use = use();
  if (!in_use) return result;
  counters_.add_reads(result);
  result.puts = counters_.puts.read();
  result.deletes = counters_.deletes.read();
  result.range_deletes = counters_.range_deletes.read();
  result.increments = counters_.increments.read();
  result.batches = counters_.batches.read();
  result.condition_failures = counters_.condition_failures.read();
  result.user_bytes_written = counters_.user_bytes_written.read();
  result.wal_bytes_written = counters_.wal_bytes_written.read();
  result.wal_records = counters_.wal_records.read();
  result.wal_syncs = counters_.wal_syncs.load(std::memory_order_relaxed);
  result.wal_sync_duration = counters_.wal_sync_duration.read();
  if (wal_ != nullptr) result.wal_segments = wal_->writer().usage().segments;
  result.flushes = counters_.flushes.load(std::memory_order_relaxed);
  result.flush_bytes_written = counters_.flush_bytes_written.load(std::memory_order_relaxed);
  result.slowdown_debt_ns = counters_.slowdown_debt_ns.read();
  result.stall_memtables_ns = counters_.stall_memtables_ns.read();
  result.stall_no_space_ns = counters_.stall_no_space_ns.load(std::memory_order_relaxed);
  result.scrub_runs = counters_.scrub_runs.load(std::memory_order_relaxed);
  result.scrub_tables = counters_.scrub_tables.load(std::memory_order_relaxed);
  result.scrub_bytes = counters_.scrub_bytes.load(std::memory_order_relaxed);
  result.scrub_damaged_tables = counters_.scrub_damaged_tables.load(std::memory_order_relaxed);
  result.now_ms = now_ms();
  add_memory(result);
  add_tree(result);
  result.snapshots = snapshots_->count();
  result.history = history_statistics();
  result.last_sequence = last_sequence();
  return result;
}

uint64_t EngineImpl::shrink() {
  cache_.set_capacity(options_.memory / 128);
  // Both engines count the one ring of recent changes.
  return budget_.used() - std::min(budget_.used(), budget_.used(MemoryCategory::kOther));
}

void EngineImpl::add_memory(Statistics& into) const {
  const MemtableSet::Usage memtables = memtables_->usage();
  into.memtable_bytes = memtables.bytes;
  into.memtable_entries = memtables.entries;
  into.immutable_memtables = memtables_->immutable_count();
  const BlockCacheStats cache = cache_.stats();
  into.block_cache_bytes = cache.bytes;
  into.block_cache_capacity_bytes = cache.capacity;
  into.cache_hits = cache.hits;
  into.cache_misses = cache.misses;
  into.cache_evictions = cache.evictions;
  into.filter_and_fence_bytes =
      budget_.used(MemoryCategory::kFilters) + budget_.used(MemoryCategory::kFences);
  into.pages_indexes = tables_->has_paged_tables();
  into.open_tables = tables_->open_files();
}

void EngineImpl::add_tree(Statistics& into) const {
  const VersionPtr version = versions_->current();
  for (const SortedRunPtr& run : version->runs()) {
    if (into.levels.empty() || into.levels.back().level != run->level()) {
      into.levels.push_back({run->level(), 0, 0, 0});
    }
    LevelStatistics& level = into.levels.back();
    ++level.runs;
    level.files += run->files().size();
    level.bytes += run->bytes();
    const uint64_t lag_ms = into.now_ms - std::min(into.now_ms, run->min_expires_at_ms());
    into.expiry_lag_ms = std::max(into.expiry_lag_ms, lag_ms);
  }
  into.tables = version->file_count();
  into.table_bytes = version->bytes();
  const CompactionStatistics compaction = compaction_->statistics();
  into.pending_compaction_bytes = compaction.pending_bytes;
  into.merge_output_bytes = compaction.output_bytes;
  into.compactions = compaction.jobs_done;
  into.compactions_failed = compaction.jobs_failed;
  into.compaction_excluded_tables = compaction.excluded_tables;
  into.compaction_bytes_read = compaction.bytes_read;
  into.compaction_bytes_written = compaction.bytes_written;
  into.entries_dropped_shadowed = compaction.dropped_shadowed;
  into.entries_dropped_deleted = compaction.dropped_deleted;
  into.entries_dropped_expired = compaction.dropped_expired;
  into.entries_expired_reclaimed = compaction.dropped_expired + compaction.rewritten_expired;
  into.policy_faults = compaction.policy_faults;
  into.jobs_refused = compaction.jobs_refused;
  into.policy_name = compaction.policy_name;
  into.quarantined_policy = compaction.quarantined_policy;
  into.quarantine_reason = compaction.quarantine_reason;
}

TreeSnapshot EngineImpl::tree() {
  const EngineUse in_use = use();
  if (!in_use) return {};
  return compaction_->tree();
}

}  // namespace kvhost::engine
