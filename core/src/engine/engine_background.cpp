// What goes on behind the calls: upkeep, recovery from a full disk, and the answers that compaction
// asks for.
#include <algorithm>

#include "engine/engine_impl.hpp"
#include "file/passing_error.hpp"

namespace kvhost::engine {

namespace {

constexpr uint64_t kNsPerSecond = 1'000'000'000;
// How long point deletes must have paused before they cause a flush.
constexpr uint64_t kDeletePauseNs = 10 * kNsPerSecond;
constexpr std::size_t kMostUrgentRuns = 200;

}  // namespace

void EngineImpl::maintain() {
  const uint64_t now_ns = clock_.monotonic_ns();
  const uint64_t elapsed_ns = now_ns - std::exchange(last_maintained_ns_, now_ns);
  check_directory();
  if (errors_.is_soft()) {
    count(counters_.stall_no_space_ns, elapsed_ns);
    retry_after_soft_error();
  }
  if (history_ != nullptr) follow_floor();
  super_versions_.reclaim();
  versions_->remove_obsolete_files();
  debt_bytes_.store(compaction_->pending_bytes(), std::memory_order_relaxed);
  const uint64_t written = counters_.user_bytes_written.read();
  if (elapsed_ns > kNsPerSecond / 20) {
    const double rate = static_cast<double>(written - std::exchange(last_written_, written)) *
                        static_cast<double>(kNsPerSecond) / static_cast<double>(elapsed_ns);
    write_rate_.store(static_cast<uint64_t>(rate), std::memory_order_relaxed);
  }
  if (errors_.any()) return;
  space_->keep();
  const SequenceNumber last = visible_.load(std::memory_order_acquire);
  if (reserve_->is_low(last)) {
    if (const Status renewed = reserve_->renew(last); !renewed) {
      errors_.report("reserving sequence numbers", renewed);
    }
  }
  flush_for_space();
  bound_log_late();
  if (has_log()) note_for_next_life();
  if (wal_ != nullptr && wal_->writer().needs_next()) {
    // Without it the switch of segments takes longer; it fails by itself if it must.
    if (const Status next = wal_->writer().prepare_next(); !next) {
      logger_.log(LogLevel::kWarning,
                  "cannot preallocate the next WAL segment: " + next.to_string());
    }
  }
}

void EngineImpl::check_directory() {
  if (watch_ == nullptr || errors_.is_hard()) return;
  Status found = watch_->check_directories();
  if (found && wal_ != nullptr && !errors_.any()) found = watch_->check_segment(wal_->writer());
  errors_.report("checking the data directory", found);
}

// Deletes free their space only after a flush, which a node that writes little would not reach for
// a long time. Scans also step over the deleted records until then.
void EngineImpl::flush_for_space() {
  if (!have_deletes_hidden_much(*super_versions_.share())) return;
  queue_.lead();
  switch_memtable();
  queue_.give_up_lead();
}

// Each kind of delete is evaluated when it has paused.
bool EngineImpl::have_deletes_hidden_much(const SuperVersion& now) {
  const Memtable& table = now.active->table;
  const uint64_t much = options_.memtable_size / 8;
  const RangeDeletes ranges{now.active->id, table.range_tombstone_count()};
  const bool have_ranges_paused = std::exchange(last_range_deletes_, ranges) == ranges;
  if (have_ranges_paused && std::exchange(judged_range_deletes_, ranges) != ranges &&
      flusher_->hidden_bytes(now) >= much) {
    return true;
  }
  const RangeDeletes points{now.active->id, table.tombstones()};
  if (std::exchange(last_deletes_, points) != points) last_delete_ns_ = last_maintained_ns_;
  const uint64_t paused_ns = last_maintained_ns_ - last_delete_ns_;
  // On a full disk, any delete may be the one that lets writes resume. The limit on the runs keeps
  // a trickle of deletes from making countless SSTables that no merge has space for.
  const bool is_urgent =
      is_disk_full() &&
      files_.free_bytes(versions_->directory()).value_or(uint64_t{0}) > table.approximate_bytes();
  const bool has_paused = (ranges.second != 0 && have_ranges_paused) ||
                          (points.second != 0 && paused_ns >= kNsPerSecond);
  if (is_urgent && has_paused && now.version->level0_runs() < kMostUrgentRuns) return true;
  if (points.second == 0 || (!is_urgent && paused_ns < kDeletePauseNs)) return false;
  if (!is_urgent) last_delete_ns_ = last_maintained_ns_;
  uint64_t puts = 0;
  now.version->for_each_file([&](const SortedRun&, const TableFilePtr& file) {
    puts += file->metadata().entries - file->metadata().tombstones;
  });
  return puts != 0 && std::min(points.second, puts) * (now.version->bytes() / puts) >= much;
}

// What the log alone would not tell the next life.
void EngineImpl::note_for_next_life() {
  VersionEdit edit;
  // A reader has missed an expired key, and no batch was stamped since: were the wall clock set
  // back, the next life would begin before the expiry, and the key come back.
  const uint64_t told_ms = memtables_->told_expiry().latest_ms();
  const uint64_t now_ms = log_time_.now();
  if (told_ms > log_time_.kept() && told_ms <= now_ms) edit.log_time_ms = now_ms;
  // The log stands still: from here on damage to its very end is no torn end.
  const LogPosition durable = wal_->writer().durable_position();
  const bool is_quiet = std::exchange(last_durable_, durable) == durable;
  if (is_quiet && durable > versions_->state().log_durable) edit.log_durable = durable;
  if (!edit.log_time_ms && !edit.log_durable) return;
  if (const auto noted = versions_->log_and_apply(edit); !noted) {
    errors_.report("recording the WAL position", noted.error());
    return;
  }
  if (edit.log_time_ms) log_time_.note_kept(now_ms);
}

// Writes resume by themselves once the memtables could be flushed, the MANIFEST written, the space
// for flushes kept back anew and a new log segment begun.
void EngineImpl::retry_after_soft_error() {
  if (errors_.cause().code() == StatusCode::NO_SPACE) space_->release();
  if (flusher_->is_failing() || memtables_->immutable_count() > 0) return;
  if (!versions_->resume().is_ok() || !space_->restore().is_ok()) return;
  if (wal_ != nullptr) {
    queue_.lead();
    const Status rotated = wal_->rotate(/*may_give_up=*/false);
    queue_.give_up_lead();
    if (!rotated) {
      if (!is_passing(rotated)) {
        errors_.report("starting a WAL segment", rotated);
      }
      return;
    }
  }
  errors_.clear_soft("disk space and file descriptors are available again");
}

void EngineImpl::note_flushed(const MemtableUnit& unit) {
  compaction_->notify(TreeEventType::kFlushDone);
  tree_changed();
  if (!unit.has_position) return;
  std::function<void(ReplicationPosition)> callback;
  {
    MutexLock lock(position_mutex_);
    // Two may flush at once, and the older be told last.
    const bool goes_on = durable_.strategy == unit.position.strategy &&
                         durable_.incarnation == unit.position.incarnation;
    if (goes_on && unit.position.index < durable_.index) return;
    durable_ = unit.position;
    callback = on_durable_;
  }
  if (callback) callback(unit.position);
}

std::vector<SequenceNumber> EngineImpl::live_snapshots() { return snapshots_->held(); }

uint64_t EngineImpl::durable_log_time_ms() {
  // The own log holds resolved effects: nothing in it is judged again, so time may run ahead of it.
  // A strategy's batches are judged again when they are replayed, with their own times.
  return reclaim_time_ms(has_log() ? log_time_.now() : versions_->state().log_time_ms);
}

uint64_t EngineImpl::write_bytes_per_second() {
  return write_rate_.load(std::memory_order_relaxed);
}

bool EngineImpl::is_flush_urgent() { return is_on_last_memtable() && !errors_.any(); }

void EngineImpl::tree_changed() {
  tables_->follow_size(*versions_, options_.block_size);
  memtables_->refresh();
  level0_runs_.store(versions_->current()->level0_runs(), std::memory_order_relaxed);
}

void EngineImpl::compaction_failed(const Status& failure) {
  // A full disk stops merges, not writes: those find out by themselves. Damage stays where it is
  // and is answered where it is read.
  if (failure.code() == StatusCode::IO_ERROR || !versions_->status().is_ok()) {
    errors_.report("compaction", failure);
  }
}

}  // namespace kvhost::engine
