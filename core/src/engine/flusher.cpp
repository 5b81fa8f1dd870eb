#include "engine/flusher.hpp"

#include <algorithm>
#include <chrono>

#include "engine/hidden_tables.hpp"
#include "history/disk_history.hpp"
#include "sstable/table_builder.hpp"
#include "version/file_names.hpp"

namespace kvhost::engine {

namespace {

constexpr std::chrono::milliseconds kIdleWait{200};
constexpr std::chrono::milliseconds kRetryWait{100};
constexpr uint64_t kTellingFlush = uint64_t{1} << 20;

// Tells which versions of a key a flush may leave out: those that a newer one hides from every
// snapshot held and from every later reader. Readers of before keep the memtable itself.
class VersionFilter {
 public:
  explicit VersionFilter(const SnapshotList& snapshots)
      : floor_(snapshots.floor()), snapshots_(snapshots.held()) {}

  bool keeps(const Record& record) {
    const bool is_newest = !has_key_ || record.key != key_;
    if (is_newest) {
      key_ = record.key;
      has_key_ = true;
    }
    const bool is_seen =
        is_newest || newer_ > floor_ || is_between_snapshots(record.sequence, newer_);
    newer_ = record.sequence;
    return is_seen;
  }
  // Whether a snapshot could need a version older than `sequence`.
  bool may_keep_below(SequenceNumber sequence) const {
    return floor_ < sequence || (!snapshots_.empty() && snapshots_.front() < sequence);
  }

 private:
  // A snapshot sees `older` and not yet `newer`.
  bool is_between_snapshots(SequenceNumber older, SequenceNumber newer) const {
    const auto first = std::lower_bound(snapshots_.begin(), snapshots_.end(), older);
    return first != snapshots_.end() && *first < newer;
  }

  const SequenceNumber floor_;
  const std::vector<SequenceNumber> snapshots_;
  std::string_view key_;  // lies in the memtable
  bool has_key_ = false;
  SequenceNumber newer_ = 0;
};

}  // namespace

Result<FileMetadata> Flusher::write_table(const MemtableUnit& unit, uint64_t number) {
  const std::string& directory = with_.versions.directory();
  const std::string path = table_path(directory, number);
  KVHOST_TRY_ASSIGN(auto file, with_.files.create(path));
  TableOptions options = table_;
  options.identity = FileIdentity::random();
  options.key = with_.versions.write_key();
  TableBuilder builder(options, std::move(file), path);
  VersionFilter filter(with_.snapshots);
  const auto records = unit.table.iterator();
  const FragmentedRangeTombstones deletes(unit.table.range_tombstones());
  const SequenceNumber oldest = with_.snapshots.oldest();
  records->seek_to_first();
  while (records->valid()) {
    const Record& record = records->record();
    const bool is_hidden =
        !filter.keeps(record) || deletes.covering_sequence(record.key, oldest) > record.sequence;
    if (!is_hidden) KVHOST_TRY(builder.add(record));
    if (filter.may_keep_below(record.sequence)) {
      records->next();
    } else {
      records->next_key();
    }
  }
  for (const RangeTombstone& one : deletes.tombstones()) builder.add_range_tombstone(one);
  KVHOST_TRY_ASSIGN(const TableProperties properties, builder.finish());
  // The name must be durable before the MANIFEST tells of it.
  KVHOST_TRY(with_.files.sync_directory(tables_path(directory)));
  return FileMetadata::of_table(number, properties, unit.last_now_ms);
}

uint64_t Flusher::hidden_bytes(const SuperVersion& now) const {
  const FragmentedRangeTombstones deletes(now.active->table.range_tombstones());
  uint64_t bytes = 0;
  for (const auto& table : hidden_tables(*now.version, deletes, with_.snapshots.oldest())) {
    bytes += table->metadata().bytes;
  }
  // Of the memtable's records nothing counts them: one stretch may hide the first and the last.
  const auto records = now.active->table.iterator();
  records->seek_to_first();
  if (!records->valid()) return bytes;
  const std::size_t fragment = deletes.find_fragment(records->record().key);
  const bool is_hidden =
      deletes.covering_sequence(records->record().key, with_.snapshots.oldest()) >
      records->record().sequence;
  records->seek_to_last();
  if (is_hidden && deletes.find_fragment(records->record().key) == fragment) {
    bytes += now.active->table.approximate_bytes();
  }
  return bytes;
}

Status Flusher::flush(const MemtableUnit& unit) {
  VersionEdit edit;
  edit.last_sequence = unit.last_sequence;
  edit.log_time_ms = unit.last_now_ms;
  if (unit.log_end > LogPosition{}) edit.log_start = unit.log_end;
  if (wal_ != nullptr) edit.log_durable = wal_->writer().durable_position();
  if (unit.has_position) edit.replication = unit.position;

  const uint64_t number = with_.versions.new_file_number();
  uint64_t bytes = 0;
  if (!unit.table.empty()) {
    Result<FileMetadata> table = write_table(unit, number);
    if (!table) {
      static_cast<void>(with_.files.remove(table_path(with_.versions.directory(), number)));
      return table.error();
    }
    bytes = table->bytes;
    edit.add_level0_run(with_.versions.new_run_id(), std::move(*table));
  }
  // After this edit, no log can replay the memtable's batches for the history.
  if (with_.history != nullptr) with_.history->wait_until_synced();
  const FragmentedRangeTombstones deletes(unit.table.range_tombstones());
  bool was_tried = false;
  const auto without_hidden = [&](const Version& base) -> Result<VersionEdit> {
    was_tried = true;
    for (const auto& table : hidden_tables(base, deletes, with_.snapshots.oldest())) {
      edit.removed_files.push_back(table->number());
    }
    return edit;
  };
  if (const auto applied = with_.versions.log_and_apply(without_hidden); !applied) {
    // Once it was tried the table may be named by the MANIFEST, and is the version set's.
    if (!was_tried && bytes != 0) {
      static_cast<void>(with_.files.remove(table_path(with_.versions.directory(), number)));
    }
    return applied.error();
  }
  count(with_.counters.flushes);
  count(with_.counters.flush_bytes_written, bytes);
  return Status::ok();
}

void Flusher::note_speed(const MemtableUnit& unit, uint64_t took_ns) {
  const uint64_t bytes = unit.table.approximate_bytes();
  // The speed of a small one is that of its syncs.
  if (bytes < kTellingFlush || took_ns == 0) return;
  const double now = static_cast<double>(bytes) * 1e9 / static_cast<double>(took_ns);
  const auto before = static_cast<double>(bytes_per_s());
  bytes_per_s_.store(static_cast<uint64_t>((before + now) / 2), std::memory_order_relaxed);
}

Status Flusher::flush_oldest() {
  std::shared_ptr<MemtableUnit> unit;
  {
    MutexLock lock(flush_mutex_);
    unit = with_.memtables.oldest_immutable();
    if (unit == nullptr) return Status::ok();
    const uint64_t begun_ns = with_.clock.monotonic_ns();
    KVHOST_TRY(flush(*unit));
    note_speed(*unit, with_.clock.monotonic_ns() - begun_ns);
    with_.memtables.drop_oldest();
    if (wal_ != nullptr && unit->log_end > LogPosition{}) {
      if (const Status released = wal_->writer().release_before(unit->log_end); !released) {
        with_.logger.log(LogLevel::kWarning,
                         "cannot remove old WAL segments yet: " + released.to_string());
      }
    }
  }
  if (on_flushed_) on_flushed_(*unit);
  with_.memtables.finish_flush(unit->id);
  return Status::ok();
}

void Flusher::run() {
  while (!is_stopping_.load(std::memory_order_acquire)) {
    if (with_.errors.is_hard()) {
      with_.memtables.pause(kRetryWait);
      continue;
    }
    if (with_.memtables.immutable_count() == 0) {
      with_.memtables.wait_for_immutable(kIdleWait);
      continue;
    }
    is_busy_.store(true, std::memory_order_release);
    // A full disk may have stopped the MANIFEST, too.
    Status flushed = with_.versions.resume();
    if (flushed.is_ok()) flushed = flush_oldest();
    is_busy_.store(false, std::memory_order_release);
    is_failing_.store(!flushed.is_ok(), std::memory_order_release);
    if (!flushed) {
      with_.errors.report("flushing a memtable", flushed);
      with_.memtables.pause(kRetryWait);
    }
  }
}

void Flusher::stop() {
  is_stopping_.store(true, std::memory_order_release);
  with_.memtables.wake_all();
}

}  // namespace kvhost::engine
