// Connects the history on disk to the engine: its start, its floor, and reads of the past.
//
// The floor rises in three steps. The history first stops accepting older reads, the MANIFEST then
// records the floor, and only then may flushes and compactions drop the versions below it.
#include <algorithm>
#include <utility>
#include <vector>

#include "engine/engine_impl.hpp"
#include "engine/hidden_tables.hpp"
#include "engine/key_sampler.hpp"
#include "engine/memory_guard.hpp"
#include "file/file_tree.hpp"
#include "kvhost/time_text.hpp"
#include "version/file_names.hpp"

namespace kvhost::engine {
namespace {

HistorySettings history_settings(const Options& options) {
  HistorySettings settings;
  settings.retention = options.history_retention;
  settings.max_bytes = options.history_max_bytes;
  settings.queue_bytes = std::clamp<uint64_t>(options.memory / 32, 64 << 10, 32 << 20);
  // The history gives way one flush before the disk counts as full.
  const uint64_t reserve =
      options.reserve_bytes != 0 ? options.reserve_bytes : options.memtable_size;
  settings.low_space_bytes = reserve + 2 * options.min_free_bytes + options.memtable_size;
  return settings;
}

Status future_error(Moment moment, uint64_t present) {
  const auto text = [&](uint64_t value) {
    return moment.is_time() ? utc_time_text(value) : "version " + std::to_string(value);
  };
  return Status(StatusCode::INVALID_ARGUMENT,
                text(moment.value) + " is in the future; this node is at " + text(present))
      .with_reason(KVH_REASON_FUTURE);
}

}  // namespace

Status EngineImpl::open_history() {
  const std::string path = history_path(versions_->directory());
  if (options_.history_retention.count() == 0) {
    KVHOST_TRY_ASSIGN(const bool is_there, files_.exists(path));
    if (!is_there) return {};
    logger_.log(LogLevel::kWarning, "deleting " + path + ", because no history retention is set");
    KVHOST_TRY(remove_file_tree(files_, path));
    return files_.sync_directory(versions_->directory());
  }
  HistorySettings settings = history_settings(options_);
  settings.key = versions_->write_key();
  history_queue_charge_ = BudgetCharge(&budget_, MemoryCategory::kOther, settings.queue_bytes);
  // While the engine opens, the files close without a sync of the WAL. Opening the WAL syncs it.
  const auto sync_log = [this] {
    return is_log_open_.load(std::memory_order_acquire) ? wal_->sync() : Status::ok();
  };
  history_ = std::make_unique<DiskHistory>(
      DiskHistory::Dependencies{files_, clock_, logger_, [this] { return now_ms(); }, sync_log},
      settings, path);
  const VersionState state = versions_->state();
  const DiskHistory::State flushed{state.identity, state.last_sequence, state.last_sequence,
                                   state.log_time_ms};
  const SequenceNumber recorded = state.history_floor.value_or(kMaxSequence);
  KVHOST_TRY(history_->start(flushed, recorded).with_context("opening the history"));
  snapshots_->set_floor(std::min(recorded, history_->floor()));
  return {};
}

Status EngineImpl::resume_history(const ReplayedLog& replayed) {
  if (history_ == nullptr) return {};
  is_log_open_.store(wal_ != nullptr, std::memory_order_release);
  const DiskHistory::State present{versions_->identity(), replayed.last_sequence, last_sequence(),
                                   replayed.last_now_ms};
  KVHOST_TRY(history_->resume(present).with_context("opening the history"));
  // The floor falls if the database is behind it, which a strategy's replay makes up for.
  snapshots_->set_floor(std::min(snapshots_->floor(), history_->floor()));
  record_floor();
  return {};
}

bool EngineImpl::record_floor() {
  if (!versions_->status().is_ok()) return false;
  VersionEdit edit;
  edit.history_floor = history_->floor();
  if (edit.history_floor == versions_->state().history_floor) return false;
  const Status recorded = versions_->log_and_apply(edit).status();
  errors_.report("recording the history's floor", recorded);
  if (recorded) snapshots_->set_floor(*edit.history_floor);
  return recorded.is_ok();
}

void EngineImpl::follow_floor() {
  if (record_floor()) compaction_->notify(TreeEventType::kSnapshotReleased);
  const std::pair now(snapshots_->oldest(), counters_.flushes.load());
  if (now == searched_for_hidden_ || !versions_->status().is_ok()) return;
  // The range deletes of the memtable may free space now, too.
  judged_range_deletes_ = {};
  const Status dropped = or_out_of_memory([&] { return drop_hidden_tables(now.first); });
  if (dropped.is_ok() || dropped.code() == StatusCode::CORRUPTION) searched_for_hidden_ = now;
  if (!versions_->status().is_ok()) errors_.report("dropping deleted tables", dropped);
}

// A flush drops the tables that its range deletes hide, unless the floor still needs them. This
// drops them later, without a merge, for which a full disk would have no space.
Status EngineImpl::drop_hidden_tables(SequenceNumber oldest_reader) {
  const VersionPtr version = versions_->current();
  std::vector<RangeTombstone> all;
  for (const SortedRunPtr& run : version->runs()) {
    for (const TableFilePtr& file : run->files()) {
      const FileMetadata& metadata = file->metadata();
      if (metadata.range_deletes == 0 || metadata.min_sequence > oldest_reader) continue;
      KVHOST_TRY_ASSIGN(const TableReader* const table, tables_->reader(*file));
      const auto tombstones = table->range_tombstones()->tombstones();
      all.insert(all.end(), tombstones.begin(), tombstones.end());
    }
  }
  const FragmentedRangeTombstones deletes(all);
  if (hidden_tables(*version, deletes, oldest_reader).empty()) return {};
  const auto without_hidden = [&](const Version& base) -> Result<VersionEdit> {
    VersionEdit edit;
    for (const TableFilePtr& table : hidden_tables(base, deletes, oldest_reader)) {
      edit.removed_files.push_back(table->number());
    }
    return edit;
  };
  KVHOST_TRY(versions_->log_and_apply(without_hidden).status());
  tree_changed();
  compaction_->notify(TreeEventType::kSnapshotReleased);
  return {};
}

// A job reads the floor before the snapshots, so it sees either a lower floor or this snapshot.
Result<std::unique_ptr<Snapshot>> EngineImpl::pin_past(SequenceNumber sequence, uint64_t time_ms,
                                                       Moment asked) {
  std::unique_ptr<Snapshot> snapshot = snapshots_->acquire_at(sequence, time_ms);
  if (sequence >= std::min(history_->floor(), snapshots_->held_floor())) return snapshot;
  const HistoryStatistics history = history_->statistics();
  return below_floor_error(asked, history.floor_version, history.floor_ms);
}

Result<std::unique_ptr<Snapshot>> EngineImpl::snapshot_at(Moment moment) {
  const EngineUse in_use = use();
  if (!in_use) return refuse_closed();
  if (history_ == nullptr) return no_history();
  const uint64_t present = moment.is_time() ? now_ms() : last_sequence();
  if (moment.value > present) return future_error(moment, present);
  return or_out_of_memory([&]() -> Result<std::unique_ptr<Snapshot>> {
    KVHOST_TRY_ASSIGN(const auto state, history_->resolve(moment, last_sequence()));
    return pin_past(state.version, moment.is_time() ? moment.value : state.time_ms, moment);
  });
}

Result<std::unique_ptr<Snapshot>> EngineImpl::snapshot_before(uint64_t version, uint64_t time_ms) {
  if (!is_open_.load(std::memory_order_acquire)) return refuse_closed();
  if (history_ == nullptr) return no_history();
  const Moment state = Moment::of_version(std::max<uint64_t>(version, 1) - 1);
  if (state.value > last_sequence()) return future_error(state, last_sequence());
  return or_out_of_memory([&] { return pin_past(state.value, time_ms, state); });
}

Result<std::unique_ptr<Snapshot>> EngineImpl::hold_floor() {
  if (!is_open_.load(std::memory_order_acquire)) return refuse_closed();
  if (history_ == nullptr) return no_history();
  return keep_versions();
}

Result<std::unique_ptr<Snapshot>> EngineImpl::keep_versions() {
  if (!is_open_.load(std::memory_order_acquire)) return refuse_closed();
  return snapshots_->hold_floor(visible_);
}

Status EngineImpl::set_history_retention(std::chrono::milliseconds retention) {
  const EngineUse in_use = use();
  if (!in_use) return refuse_closed();
  if (history_ == nullptr) return Engine::set_history_retention(retention);
  if (retention.count() <= 0) {
    return {StatusCode::INVALID_ARGUMENT, "an open engine needs a positive history retention"};
  }
  history_->set_retention(retention);
  return {};
}

Status EngineImpl::load_tracking() {
  KVHOST_TRY_ASSIGN(const auto rows, reads_->latest_rows({kTrackingSpace, {}, {}}, 0));
  rows->seek_to_first();
  if (!rows->valid()) return rows->status();
  KVHOST_TRY_ASSIGN(const TrackingRecord record, TrackingRecord::decode(rows->value()));
  tracked_.publish(record);
  return {};
}

uint64_t EngineImpl::expiry_time_ms(const ReadOptions& options, uint32_t space) const {
  const uint64_t then_ms = options.snapshot != nullptr ? options.snapshot->time_ms() : 0;
  return then_ms != 0 && tracked_.from(space) != 0 ? then_ms : options.now_ms;
}

// The past states of a tracked space show keys that have expired since. A policy must not count on
// garbage that a job would keep, so one time applies to all spaces.
uint64_t EngineImpl::reclaim_time_ms(uint64_t now_ms) {
  if (history_ == nullptr || tracked_.mask() == 0) return now_ms;
  const HistoryStatistics history = history_->statistics();
  const auto retention_ms = static_cast<uint64_t>(history_->retention().count());
  // On an idle node, the floor has reached the last write and its time does not advance.
  const bool is_idle = history.floor_version >= last_sequence();
  const uint64_t idle_ms = is_idle ? now_ms - std::min(now_ms, retention_ms) : 0;
  return std::min(now_ms, std::max(history.floor_ms, idle_ms));
}

Result<KeyEstimate> EngineImpl::estimate_keys_in(const Snapshot& state, const Range& range) {
  const EngineUse in_use = use();
  if (!in_use) return refuse_closed();
  return or_out_of_memory([&] {
    ReadOptions options{&state};
    options.now_ms = now_ms();
    return estimate_live_keys(super_versions_.share(), *tables_, range, state.sequence(),
                              expiry_time_ms(options, range.space));
  });
}

Status EngineImpl::read_history(uint64_t version, ChangeHistory::Page& page) {
  const EngineUse in_use = use();
  if (!in_use) return refuse_closed();
  if (history_ == nullptr) return no_history();
  return or_out_of_memory([&] { return history_->read(version, last_sequence(), page); });
}

Result<ClosedHistory> EngineImpl::closed_history(bool up_to_now) {
  const EngineUse in_use = use();
  if (!in_use) return refuse_closed();
  if (history_ == nullptr) return no_history();
  return or_out_of_memory([&] { return history_->closed_files(up_to_now); });
}

HistoryStatistics EngineImpl::history_statistics() {
  return history_ != nullptr ? history_->statistics() : HistoryStatistics();
}

}  // namespace kvhost::engine
