// Applies archived batches to the copy of a backup, as tables, and reads what a caller must check.
#include <algorithm>

#include "backup/archive_links.hpp"
#include "backup/archive_reader.hpp"
#include "backup/history_comparison.hpp"
#include "format/log_batch.hpp"
#include "format/space_key.hpp"
#include "kvhost/assert.hpp"
#include "log/log_recovery.hpp"
#include "repair/batch_tables.hpp"
#include "sstable/table_reader.hpp"
#include "verify/manifest_state.hpp"
#include "version/file_names.hpp"

namespace kvhost::engine {
namespace {

constexpr uint64_t kRolledTableBytes = uint64_t{64} << 20;

// Lost writes can have higher versions than the target, also in other incarnations.
uint64_t highest_version(const Archive& archive) {
  uint64_t highest = 0;
  for (const ArchivedFile& file : archive.files) highest = std::max(highest, file.end());
  for (const ArchivedBackup& backup : archive.backups) highest = std::max(highest, backup.version);
  return highest;
}

Status add_planned_tables(FileSystem& files, const Archive& archive, const RecoveryPlan& plan,
                          VersionSet& versions) {
  const VersionState state = versions.state();
  BatchTables tables(files, versions, kRolledTableBytes);
  SequenceNumber last = state.last_sequence;
  uint64_t time_ms = state.log_time_ms;
  const auto add = [&](std::string_view batch) {
    last = last_sequence_of(batch);
    time_ms = std::max(time_ms, LogBatchDecoder(batch).header().now_ms);
    return tables.add(batch);
  };
  // The backup of a stopped node has a WAL, which a start would skip below the newer tables.
  const auto add_logged = [&](std::string_view batch, LogPosition) {
    const LogBatchDecoder record(batch);
    KVHOST_TRY(record.status());
    return record.header().effects != 0 && last_sequence_of(batch) > last ? add(batch) : Status();
  };
  const std::string& directory = versions.directory();
  KVHOST_TRY(
      recover_log(files, log_path(directory), {state.log_start, state.log_durable}, add_logged)
          .status());
  if (last != plan.backup.version || state.identity.id != archive.database) {
    return {StatusCode::CORRUPTION, plan.backup.name + " does not hold the data that it lists"};
  }
  KVHOST_TRY(read_planned_batches(files, archive, plan, time_ms, add));
  KVHOST_INVARIANT(last == plan.target.version, "a recovery has missed its target");
  KVHOST_TRY(tables.finish());
  KVHOST_TRY(files.sync_directory(tables_path(directory)));

  VersionEdit edit;
  for (const FileMetadata& table : tables.tables()) {
    edit.add_level0_run(versions.new_run_id(), table);
  }
  edit.last_sequence = last;
  edit.reserved_sequence = std::max(state.reserved_sequence, last);
  edit.log_time_ms = time_ms;
  // A sharded cluster admits a restored group by its ancestors.
  edit.identity = state.identity;
  for (const RecoveryPlan::Leg& leg : std::span(plan.legs).subspan(1)) {
    edit.identity->incarnations.push_back(leg.incarnation);
  }
  return versions.log_and_apply(edit).status();
}

}  // namespace

Result<uint64_t> roll_forward(FileSystem& files, const Archive& archive, const RecoveryPlan& plan,
                              const std::string& directory) {
  KVHOST_TRY(compare_with_history(files, archive, plan.backup, directory).status());
  KVHOST_TRY_ASSIGN(auto versions, VersionSet::open(files, directory, {}, null_logger()));
  KVHOST_TRY(versions->status());
  versions->remove_orphans();
  KVHOST_TRY(add_planned_tables(files, archive, plan, *versions));
  versions.reset();
  KVHOST_TRY(files.remove(lock_path(directory)));
  return highest_version(archive);
}

Status read_archived_puts(FileSystem& files, const Archive& archive, const RecoveryPlan& plan,
                          uint32_t space,
                          const std::function<void(std::string_view key, std::string_view value,
                                                   uint64_t time_ms)>& put) {
  const auto longest = ArchiveLinks(archive).plan(plan.target, ArchiveLinks::Base::kOldest);
  const auto read_puts = [&](std::string_view batch) {
    LogBatchDecoder effects(batch);
    while (const auto effect = effects.next()) {
      const bool is_put =
          effect->type == EffectType::kPut || effect->type == EffectType::kPutExpiring;
      if (!is_put || space_of_key(effect->key) != space) continue;
      put(user_key_of(effect->key), effect->value, effects.header().now_ms);
    }
    return effects.status();
  };
  return read_planned_batches(files, archive, longest.value_or(plan), UINT64_MAX, read_puts);
}

Result<std::optional<std::string>> read_restored_key(FileSystem& files,
                                                     const std::string& directory, uint32_t space,
                                                     std::string_view key) {
  KVHOST_TRY_ASSIGN(const ManifestState manifest, read_manifest_state(files, directory));
  KVHOST_TRY(manifest.damage);
  const std::string wanted = space_key(space, key);
  std::vector<std::string> paths;
  manifest.version->for_each_file([&](const SortedRun&, const TableFilePtr& file) {
    const KeyRange& range = file->metadata().range;
    if (range.smallest > wanted || range.largest < wanted) return;
    paths.push_back(table_path(directory, file->number()));
  });
  // The runs are ordered newest first.
  SequenceNumber deleted = 0;
  for (const std::string& path : paths) {
    KVHOST_TRY_ASSIGN(auto file, files.open_for_reading(path));
    KVHOST_TRY_ASSIGN(const auto table, TableReader::open(std::move(file), path, {}));
    deleted = std::max(deleted, table->range_tombstones()->covering_sequence(wanted, kMaxSequence));
    const auto records = table->iterator();
    records->seek(wanted, kMaxSequence);
    KVHOST_TRY(records->status());
    if (!records->valid() || records->record().key != wanted) continue;
    const Record& record = records->record();
    if (record.type != RecordType::kPut || record.sequence < deleted) break;
    return std::optional<std::string>(record.value);
  }
  return std::optional<std::string>();
}

}  // namespace kvhost::engine
