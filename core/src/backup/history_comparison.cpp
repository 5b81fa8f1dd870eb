#include "backup/history_comparison.hpp"

#include <algorithm>
#include <iterator>
#include <vector>

#include "backup/archive_reader.hpp"
#include "format/log_batch.hpp"
#include "log/log_recovery.hpp"
#include "repair/batch_tables.hpp"
#include "sstable/table_reader.hpp"
#include "verify/manifest_state.hpp"
#include "version/file_names.hpp"

namespace kvhost::engine {
namespace {

// The compared writes are held in memory. No earlier file is added beyond this size.
constexpr uint64_t kComparedHistoryBytes = uint64_t{16} << 20;

struct BackupRecords {
  std::vector<std::pair<std::string, SequenceNumber>> tables;  // paths and highest numbers
  SequenceNumber oldest = kMaxSequence;                        // in the tables
  Memtable logged;                                             // the WAL of a stopped node
  uint64_t time_ms = 0;

  Status open(FileSystem& files, const std::string& directory) {
    KVHOST_TRY_ASSIGN(const ManifestState manifest, read_manifest_state(files, directory));
    KVHOST_TRY(manifest.damage);
    manifest.version->for_each_file([&](const SortedRun&, const TableFilePtr& file) {
      tables.emplace_back(table_path(directory, file->number()), file->metadata().max_sequence);
      oldest = std::min(oldest, file->metadata().min_sequence);
    });
    const VersionState& state = manifest.state;
    time_ms = state.log_time_ms;
    SequenceNumber last = state.last_sequence;
    const auto add = [&](std::string_view batch, LogPosition) -> Status {
      const LogBatchDecoder record(batch);
      KVHOST_TRY(record.status());
      if (record.header().effects == 0 || last_sequence_of(batch) <= last) return {};
      last = last_sequence_of(batch);
      time_ms = std::max(time_ms, record.header().now_ms);
      return add_batch_to(logged, batch);
    };
    KVHOST_TRY_ASSIGN(const bool has_log, files.exists(log_path(directory)));
    if (!has_log) return {};
    return recover_log(files, log_path(directory), {state.log_start, state.log_durable}, add)
        .status();
  }
};

// The writes after some version, up to a backup's. Whatever compactions have done to the backup:
// 1. each of its records with such a version is that write, or the tombstone of an expired put;
// 2. it has each put that is still valid, unless a lossy policy has dropped all data of that age.
class ArchivedWrites {
 public:
  explicit ArchivedWrites(SequenceNumber after) : after_(after) {}

  Status add(std::string_view batch) { return add_batch_to(writes_, batch); }

  // Returns a version whose writes differ, or 0.
  Result<SequenceNumber> difference_from(FileSystem& files, const BackupRecords& backup) {
    KVHOST_TRY(compare(*backup.logged.iterator(), backup.logged.range_tombstones()));
    for (const auto& [path, newest] : backup.tables) {
      if (newest <= after_) continue;
      KVHOST_TRY_ASSIGN(auto file, files.open_for_reading(path));
      KVHOST_TRY_ASSIGN(const auto table, TableReader::open(std::move(file), path, {}));
      KVHOST_TRY(compare(*table->iterator(), table->range_tombstones()->tombstones()));
    }
    std::ranges::sort(found_);
    const auto writes = writes_.iterator();
    for (writes->seek_to_first(); writes->valid() && different_ == 0; writes->next()) {
      const Record& write = writes->record();
      if (write.sequence < backup.oldest || !must_survive(write)) continue;
      if (!std::ranges::binary_search(found_, write.sequence)) different_ = write.sequence;
    }
    return different_;
  }

 private:
  Status compare(RecordIterator& records, std::span<const RangeTombstone> ranges) {
    for (const RangeTombstone& range : ranges) {
      if (range.sequence > after_ &&
          writes_.max_covering_tombstone(range.start, range.sequence) != range.sequence) {
        different_ = range.sequence;
      }
    }
    for (records.seek_to_first(); records.valid() && different_ == 0; records.next()) {
      const Record& record = records.record();
      if (record.sequence <= after_) continue;
      found_.push_back(record.sequence);
      if (!has_written(record)) different_ = record.sequence;
    }
    return records.status();
  }
  bool has_written(const Record& record) const {
    const auto write = writes_.get(record.key, record.sequence);
    if (!write || write->sequence != record.sequence) return false;
    if (record.type != write->type) return write->expires_at_ms != 0;
    return record.value == write->value && record.expires_at_ms == write->expires_at_ms;
  }
  bool must_survive(const Record& write) const {
    return write.type == RecordType::kPut && write.expires_at_ms == 0 &&
           writes_.get(write.key, kMaxSequence).value_or(FoundRecord()).sequence ==
               write.sequence &&
           writes_.max_covering_tombstone(write.key, kMaxSequence) < write.sequence;
  }

  const SequenceNumber after_;
  Memtable writes_;
  std::vector<SequenceNumber> found_;
  SequenceNumber different_ = 0;
};

// The files that have or continue one of the states from `after` to `last`.
RecoveryPlan::Leg leg_between(const Archive& archive, uint64_t incarnation, uint64_t after,
                              uint64_t last) {
  RecoveryPlan::Leg leg{incarnation, after, last, {}};
  std::ranges::copy_if(archive.files, std::back_inserter(leg.files), [&](const ArchivedFile& file) {
    return file.incarnation == incarnation && !file.is_empty() && file.last >= after &&
           file.after < last;
  });
  std::ranges::stable_sort(leg.files, {}, &ArchivedFile::after);
  return leg;
}

RecoveryPlan::Leg leg_before(const Archive& archive, const ArchivedBackup& backup) {
  const auto files = leg_between(archive, backup.incarnation, 0, backup.version).files;
  uint64_t after = backup.version;
  uint64_t bytes = 0;
  for (auto file = files.rbegin(); file != files.rend() && bytes < kComparedHistoryBytes; ++file) {
    if (file->last < after) continue;
    after = file->after;
    bytes += file->bytes;
  }
  return leg_between(archive, backup.incarnation, after, backup.version);
}

// Returns 0 if the file is corrupt or its key is missing, because it then proves nothing.
Result<SequenceNumber> difference_in_file(FileSystem& files, const Archive& archive,
                                          const ArchivedFile& file, uint64_t version,
                                          const BackupRecords& records) {
  ArchivedWrites writes(file.after);
  uint64_t reached = 0;
  const auto add = [&](std::string_view batch) -> Result<bool> {
    KVHOST_TRY(writes.add(batch));
    reached = last_sequence_of(batch);
    return reached < version;
  };
  std::vector<Damage> damage;
  const Status read = read_archived_file(files, archive, {&file, 1}, add, damage);
  if (read.code() == StatusCode::ENCRYPTION_KEY_MISSING) return SequenceNumber{0};
  KVHOST_TRY(read);
  if (!damage.empty()) return SequenceNumber{0};
  return reached == version ? writes.difference_from(files, records) : version;
}

Result<SequenceNumber> difference_in_leg(FileSystem& files, const Archive& archive,
                                         const RecoveryPlan::Leg& leg,
                                         const BackupRecords& records) {
  ArchivedWrites writes(leg.after);
  RecoveryPlan plan;
  plan.legs.push_back(leg);
  const Status read = read_planned_batches(files, archive, plan, UINT64_MAX,
                                           [&](auto batch) { return writes.add(batch); });
  if (read) return writes.difference_from(files, records);
  if (read.code() != StatusCode::CORRUPTION && read.code() != StatusCode::ENCRYPTION_KEY_MISSING) {
    return read;
  }
  // A fault in the earlier history, or its older key, must not make the backup useless.
  for (const ArchivedFile& file : leg.files) {
    if (file.last < leg.last) continue;
    auto different = difference_in_file(files, archive, file, leg.last, records);
    if (!different || *different != 0) return different;
  }
  return SequenceNumber{0};
}

}  // namespace

Result<uint64_t> compare_with_history(FileSystem& files, const Archive& archive,
                                      const ArchivedBackup& backup, const std::string& directory) {
  BackupRecords records;
  KVHOST_TRY(records.open(files, directory));
  KVHOST_TRY_ASSIGN(const SequenceNumber different,
                    difference_in_leg(files, archive, leg_before(archive, backup), records));
  if (different == 0) return records.time_ms;
  std::string paths;
  for (const auto& file : leg_between(archive, backup.incarnation, different, different).files) {
    paths.append(paths.empty() ? ": " : ", ").append(file.path);
  }
  return diverged_archive("the backup " + backup.name + " has another write with version " +
                          std::to_string(different) + " than the history" + paths);
}

Status verify_backup_matches_history(FileSystem& files, const Archive& archive,
                                     const ArchivedBackup& backup, const std::string& directory) {
  KVHOST_TRY_ASSIGN(const uint64_t time_ms,
                    compare_with_history(files, archive, backup, directory));
  // A restore also compares the backup's time with the files that continue it.
  auto next = leg_between(archive, backup.incarnation, backup.version, backup.version + 1);
  for (const ArchivedFile& file : next.files) next.last = std::max(next.last, file.last);
  const Status read = read_planned_batches(files, archive, {{}, backup, {next}}, time_ms,
                                           [](std::string_view) { return Status(); });
  const bool is_other_damage =
      read.code() == StatusCode::CORRUPTION && read.reason() != kDivergedArchive;
  return is_other_damage ? Status() : read;
}

}  // namespace kvhost::engine
