#include <algorithm>
#include <set>

#include "compaction/merge_part.hpp"
#include "file/file_tree.hpp"
#include "format/merging_iterator.hpp"
#include "kvhost/engine/repair.hpp"
#include "repair/batch_tables.hpp"
#include "repair/log_salvage.hpp"
#include "repair/table_salvage.hpp"
#include "repair/whole_tables.hpp"
#include "verify/manifest_rewrite.hpp"
#include "verify/manifest_state.hpp"
#include "verify/table_sequence.hpp"
#include "version/file_names.hpp"
#include "version/identity_rules.hpp"
#include "version/stored_keys.hpp"

namespace kvhost::engine {

namespace {

// Chains the tables that do not overlap. A merge of the result has only as many tables open as
// overlap at one key.
std::vector<std::unique_ptr<RecordIterator>> as_sorted_runs(FileSystem& files,
                                                            std::vector<FoundTable>& tables) {
  struct Chain {
    const KeyRange* last = nullptr;
    std::vector<std::string> paths;
  };
  std::ranges::sort(tables, [](const FoundTable& a, const FoundTable& b) {
    return a.metadata.range.smallest < b.metadata.range.smallest;
  });
  std::vector<Chain> chains;
  for (const FoundTable& table : tables) {
    const KeyRange& range = table.metadata.range;
    auto chain = std::ranges::find_if(
        chains, [&](const Chain& one) { return one.last->ends_before(range.smallest); });
    if (chain == chains.end()) chain = chains.emplace(chain);
    chain->last = &range;
    chain->paths.push_back(table.path);
  }
  std::vector<std::unique_ptr<RecordIterator>> runs;
  for (Chain& chain : chains) runs.push_back(make_table_sequence(files, std::move(chain.paths)));
  return runs;
}

class Repair {
 public:
  Repair(FileSystem& files, const std::string& directory, std::string target,
         const RepairOptions& options)
      : files_(files), directory_(directory), target_(std::move(target)), options_(options) {}

  // `newest_key` is the write key unless the header of a MANIFEST can be read.
  Result<RepairReport> run(KeyId newest_key) {
    KVHOST_TRY_ASSIGN(source_, read_manifest_state(files_, directory_));
    if (source_.damaged_file == current_path(directory_)) KVHOST_TRY(read_newest_manifest());
    if (source_.damage.is_ok()) KVHOST_TRY(check_end_of_manifest());
    report_.had_tree = source_.damage.is_ok();
    if (!report_.had_tree) {
      report_.lost.push_back("the MANIFEST's list of tables: " + source_.damage.message());
    }
    KVHOST_TRY_ASSIGN(versions_, VersionSet::open(files_, target_, {}, null_logger()));
    const EncryptionState& keys = source_.state.encryption;
    KVHOST_TRY(versions_->set_key(source_.has_header ? keys.write_key : newest_key, {}));
    edit_.logged_keys = keys.logged_keys;
    KVHOST_TRY(report_.had_tree ? keep_tree() : find_tables());
    KVHOST_TRY(salvage());
    KVHOST_TRY(report_.had_tree ? install_tree() : merge_everything());
    KVHOST_TRY(files_.sync_directory(tables_path(target_)));
    KVHOST_TRY(versions_->log_and_apply(edit_).status());
    versions_.reset();
    report_.directory = target_;
    return std::move(report_);
  }

 private:
  // Without CURRENT, the newest MANIFEST is only a guess. Its tree is not trusted, but set_state()
  // can use its numbers.
  Status read_newest_manifest() {
    KVHOST_TRY_ASSIGN(const auto names, files_.list(directory_));
    uint64_t newest = 0;
    for (const std::string& name : names) {
      newest = std::max(newest, parse_manifest_name(name).value_or(0));
    }
    if (newest == 0) return Status::ok();
    KVHOST_TRY_ASSIGN(const ManifestState found, read_manifest_state(files_, directory_, newest));
    source_.state = found.state;
    source_.records = found.records;
    source_.has_header = found.has_header;
    return Status::ok();
  }

  // A MANIFEST that has lost its end looks like one that a crash has left, and its tree is that of
  // an earlier time: tables of it are gone, or the log does not go on from there, and what came
  // between lies in tables that nothing names. Then that tree does not count.
  Status check_end_of_manifest() {
    KVHOST_TRY_ASSIGN(const bool has_tables, files_.exists(tables_path(directory_)));
    if (!has_tables) return Status::ok();
    KVHOST_TRY_ASSIGN(const auto names, files_.list(tables_path(directory_)));
    std::set<uint64_t> unnamed;
    for (const std::string& name : names) {
      if (const auto number = parse_table_name(name)) unnamed.insert(*number);
    }
    bool lacks_tables = false;
    source_.version->for_each_file([&](const SortedRun&, const TableFilePtr& file) {
      lacks_tables = unnamed.erase(file->number()) == 0 || lacks_tables;
    });
    if (!lacks_tables && !is_log_damaged()) return Status::ok();
    const WholeTables whole(files_, directory_);
    for (const uint64_t number : unnamed) {
      const auto table = whole.open(table_path(directory_, number));
      if (!table) continue;
      const bool is_newer = (*table)->properties().max_sequence > source_.state.last_sequence;
      if (!lacks_tables && !is_newer) continue;
      source_.damage = {StatusCode::CORRUPTION,
                        source_.path +
                            ": the file is truncated: it ends before the edit that adds " +
                            table_name(number)};
      return Status::ok();
    }
    return Status::ok();
  }

  bool is_log_damaged() const {
    const VersionState& state = source_.state;
    const auto log = recover_log(files_, log_path(directory_), {state.log_start, state.log_durable},
                                 [](std::string_view, LogPosition) { return Status::ok(); });
    return !log && log.error().code() == StatusCode::CORRUPTION;
  }

  // With a tree: each whole table goes to its old place.
  Status keep_tree() {
    WholeTables whole(files_, directory_);
    for (const SortedRunPtr& run : source_.version->runs()) {
      for (const TableFilePtr& file : run->files()) {
        const Status checked = whole.check(file->metadata());
        if (is_fatal(checked)) return checked;
        FileMetadata table = file->metadata();
        const std::string path = table_path(directory_, table.number);
        if (checked) {
          table.number = versions_->new_file_number();
          KVHOST_TRY(link_or_copy(files_, path, table_path(target_, table.number)));
          keep(*run, std::move(table));
          continue;
        }
        KVHOST_TRY_ASSIGN(auto saved, save_blocks(path, &table, describe_lost(table, checked)));
        if (saved) keep(*run, std::move(*saved));
      }
    }
    return Status::ok();
  }

  void keep(const SortedRun& old_run, FileMetadata table) {
    if (kept_runs_.empty() || kept_from_ != old_run.id()) {
      kept_runs_.push_back({versions_->new_run_id(), old_run.level(), NewRun::kBack});
      kept_from_ = old_run.id();
    }
    report_.records_kept += table.entries;
    ++report_.tables_kept;
    edit_.added_files.push_back({kept_runs_.back().id, std::move(table)});
  }

  // `whole_loss` is reported if no block of the table is intact.
  Result<std::optional<FileMetadata>> save_blocks(const std::string& path,
                                                  const FileMetadata* known,
                                                  const std::string& whole_loss) {
    KVHOST_TRY_ASSIGN(SalvagedTable saved, salvage_table(files_, path, known, *versions_));
    ++(saved.table ? report_.tables_salvaged : report_.tables_lost);
    if (!saved.table) saved.lost = {whole_loss};
    report_.lost.insert(report_.lost.end(), saved.lost.begin(), saved.lost.end());
    if (!saved.lost.empty()) {
      report_.notes.push_back(
          "some keys were lost from " + path.substr(path.rfind('/') + 1) +
          ": older values of these keys may reappear, even if the keys had been deleted");
    }
    return std::move(saved.table);
  }

  // Without a tree: every whole table counts, in no order.
  Status find_tables() {
    WholeTables whole(files_, directory_);
    KVHOST_TRY_ASSIGN(found_, whole.find_all());
    for (std::string& line : found_.lost) report_.lost.push_back(std::move(line));
    for (const auto& [name, problem] : found_.corrupt) {
      KVHOST_TRY_ASSIGN(const auto saved, save_blocks(tables_path(directory_) + "/" + name, nullptr,
                                                      name + ": " + problem));
      if (!saved) continue;
      temporary_.push_back(table_path(target_, saved->number));
      KVHOST_TRY_ASSIGN(auto opened, whole.describe(temporary_.back()));
      found_.tables.push_back(std::move(opened));
    }
    report_.tables_kept = found_.tables.size();
    for (const auto& table : found_.tables) report_.records_kept += table.metadata.entries;
    report_.notes.push_back(
        "recently deleted keys may reappear, because repair merged every table file it found, "
        "including any obsolete ones");
    return Status::ok();
  }

  Status salvage() {
    BatchTables tables(files_, *versions_, options_.memtable_size);
    const VersionState& state = source_.state;
    SalvageStart start;
    if (report_.had_tree) {
      start = {{state.log_start, state.log_durable}, state.last_sequence, state.last_sequence};
    }
    for (const auto& table : found_.tables) {
      start.seen = std::max(start.seen, table.metadata.max_sequence);
    }
    KVHOST_TRY_ASSIGN(const SalvagedLog log,
                      salvage_log(files_, log_path(directory_), start,
                                  [&](std::string_view payload) { return tables.add(payload); }));
    KVHOST_TRY(tables.finish());
    from_log_ = tables.tables();
    for (const std::string& line : log.lost) report_.lost.push_back(line);
    report_.log_batches_kept = log.batches;
    for (const FileMetadata& table : from_log_) report_.records_kept += table.entries;
    set_state(log);
    return Status::ok();
  }

  void set_state(const SalvagedLog& log) {
    const VersionState& state = source_.state;
    SequenceNumber last = std::max(state.last_sequence, log.last_sequence);
    for (const auto& table : found_.tables) {
      last = std::max(last, table.metadata.max_sequence);
    }
    edit_.last_sequence = last;
    const bool knows_all = report_.had_tree && !log.was_damaged;
    edit_.reserved_sequence = std::max(state.reserved_sequence, last);
    edit_.log_time_ms = std::max(state.log_time_ms, log.last_now_ms);
    // The readable part of a MANIFEST is up to date if no table holds anything newer.
    report_.has_position = report_.had_tree || last == state.last_sequence;
    // A strategy's entries are replayed at their own times.
    const bool will_replay = report_.has_position && options_.salvage_companions;
    if (!knows_all && !will_replay) {
      edit_.log_time_ms = std::max(*edit_.log_time_ms, clock().wall_ms());
    }
    if (report_.had_tree || will_replay) edit_.replication = state.replication;
    if (report_.had_tree) {
      edit_.policy_name = state.policy_name;
      edit_.policy_state = state.policy_state;
    }
    if (source_.records > 0) {
      edit_.identity = identity_of_existing(state);
    } else {
      report_.notes.emplace_back(
          "the database id was lost with the MANIFEST, so the repaired database has a new id");
    }
    if (!state.replication.strategy.empty() && !options_.salvage_companions) {
      report_.notes.push_back(
          "this node was a replica (" + state.replication.strategy +
          "): if data was lost, rebuild it from another node instead of using the repaired copy");
    }
    report_.last_sequence = last;
  }

  // What came from the log is newer than the tables: its runs stand in front, the newest first.
  Status install_tree() {
    for (auto table = from_log_.rbegin(); table != from_log_.rend(); ++table) {
      const uint64_t run = versions_->new_run_id();
      edit_.new_runs.push_back({run, 0, NewRun::kBack});
      edit_.added_files.push_back({run, *table});
    }
    edit_.new_runs.insert(edit_.new_runs.end(), kept_runs_.begin(), kept_runs_.end());
    return Status::ok();
  }

  Status merge_everything() {
    WholeTables fresh(files_, target_);
    for (const FileMetadata& table : from_log_) {
      temporary_.push_back(table_path(target_, table.number));
      KVHOST_TRY_ASSIGN(auto opened, fresh.describe(temporary_.back()));
      found_.tables.push_back(std::move(opened));
    }
    KVHOST_TRY(write_merged());
    found_.tables.clear();
    for (const std::string& path : temporary_) KVHOST_TRY(files_.remove(path));
    return Status::ok();
  }

  Status write_merged() {
    auto sources = as_sorted_runs(files_, found_.tables);
    std::vector<RangeTombstone> deleted;
    for (const auto& table : found_.tables) {
      const auto ranges = table.range_tombstones->tombstones();
      deleted.insert(deleted.end(), ranges.begin(), ranges.end());
    }
    const FragmentedRangeTombstones tombstones(deleted);
    const OlderData nothing_older;
    TableOptions table_options;
    table_options.codec = Codec::kLz4;
    table_options.version = kFirstTableFormatVersion;
    SplitRules split;
    split.file_bytes = options_.target_file_size;
    MergePart merge(
        {}, {make_merging_iterator(std::move(sources)), tombstones, {}, 0, nothing_older},
        {files_, *versions_, table_options, clock().wall_ms()}, OutputSplitter(split, nullptr));
    KVHOST_TRY(merge.run([] { return Status::ok(); }));
    merge.keep();
    if (merge.tables().empty()) return Status::ok();
    const uint64_t run = versions_->new_run_id();
    edit_.new_runs.push_back({run, 1, NewRun::kBack});
    for (const FileMetadata& table : merge.tables()) edit_.added_files.push_back({run, table});
    return Status::ok();
  }

  Clock& clock() const { return options_.clock != nullptr ? *options_.clock : system_clock(); }

  FileSystem& files_;
  const std::string& directory_;
  const std::string target_;
  const RepairOptions& options_;
  ManifestState source_;
  std::unique_ptr<VersionSet> versions_;
  VersionEdit edit_;
  std::vector<NewRun> kept_runs_;
  uint64_t kept_from_ = 0;
  FoundTables found_;
  std::vector<FileMetadata> from_log_;
  // Tables in the target that are only inputs of merge_everything().
  std::vector<std::string> temporary_;
  RepairReport report_;
};

// Copied, not linked: a log is overwritten in place, and the damaged directory is only read.
Status copy_tree(FileSystem& files, const std::string& from, const std::string& to) {
  const auto names = files.list(from);
  // What cannot be listed is a file.
  if (!names) return copy_file(files, from, to);
  KVHOST_TRY(files.create_directories(to));
  for (const std::string& name : *names) {
    KVHOST_TRY(copy_tree(files, from + "/" + name, to + "/" + name));
  }
  return files.sync_directory(to);
}

// A replica that rejoins with its log must number its writes as its peers do. Any other database
// moves its numbers ahead, because clients may hold versions of writes that are lost.
Status add_companions(FileSystem& files, const RepairOptions& options, const std::string& target,
                      RepairReport& report) {
  if (!options.companions.empty() && report.lost.empty() && !options.drops_companions) {
    for (const std::string& path : options.companions) {
      KVHOST_TRY(copy_tree(files, path, target + "/" + path.substr(path.rfind('/') + 1)));
    }
    return files.sync_directory(target);
  }
  if (options.salvage_companions) {
    KVHOST_TRY(options.salvage_companions(target, report));
  } else {
    for (const std::string& path : options.companions) {
      report.lost.push_back(path +
                            ": this log was not copied, because it does not continue from the "
                            "repaired tables; writes that were only in this log are lost");
    }
  }
  Clock& clock = options.clock != nullptr ? *options.clock : system_clock();
  return advance_stored_sequence(files, target, report.last_sequence, clock.wall_ms());
}

}  // namespace

Result<RepairReport> repair_database(FileSystem& files, const std::string& directory,
                                     const std::string& target, const RepairOptions& options) {
  KVHOST_TRY(check_is_database(files, directory));
  KVHOST_TRY_ASSIGN(const bool is_taken, files.exists(target));
  if (is_taken) {
    return Status(StatusCode::CONFLICT, target + " already exists; move or remove it first");
  }
  KVHOST_TRY_ASSIGN(const auto lock, files.lock(lock_path(directory)));
  KVHOST_TRY_ASSIGN(const KeyId newest_key, check_all_keys(files, directory));
  const std::string partial = unfinished_path(target);
  KVHOST_TRY(remove_file_tree(files, partial));
  const auto make = [&]() -> Result<RepairReport> {
    KVHOST_TRY_ASSIGN(RepairReport report,
                      Repair(files, directory, partial, options).run(newest_key));
    KVHOST_TRY(add_companions(files, options, partial, report));
    KVHOST_TRY(files.rename(partial, target));
    return report;
  };
  auto report = make();
  if (!report) {
    // Its copies would keep a full disk full. What cannot be removed now, the next attempt removes.
    static_cast<void>(remove_file_tree(files, partial));
    return report;
  }
  KVHOST_TRY(files.sync_directory(parent_directory(target)));
  report->directory = target;
  return report;
}

}  // namespace kvhost::engine
