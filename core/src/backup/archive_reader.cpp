#include "backup/archive_reader.hpp"

#include <algorithm>
#include <deque>
#include <map>
#include <optional>
#include <set>
#include <utility>

#include "backup/archive_links.hpp"
#include "base/hash.hpp"
#include "format/log_batch.hpp"
#include "history/history_page.hpp"
#include "history/history_reader.hpp"
#include "kvhost/engine/identity.hpp"

namespace kvhost::engine {
namespace {

using ArchivedBatchSink = std::function<Status(std::string_view batch)>;

// Stops early if `take` returns false.
Status read_checked_batches(FileSystem& files, const std::string& path, const HistoryFile& file,
                            uint64_t database, const std::function<bool(std::string_view)>& take) {
  KVHOST_TRY_ASSIGN(HistoryReader reader, HistoryReader::open(files, path));
  const HistoryHead& head = reader.head();
  if (head.database_id != database || head.file.incarnation != file.incarnation ||
      head.file.after != file.after) {
    return {StatusCode::CORRUPTION, path + ": the file is misplaced; it continues version " +
                                        std::to_string(head.file.after) + " of database " +
                                        identity_text(head.database_id) + ", incarnation " +
                                        identity_text(head.file.incarnation)};
  }
  while (!reader.is_at_end()) {
    KVHOST_TRY_ASSIGN(std::string_view page, reader.next_page());
    while (!page.empty()) {
      if (!take(take_batch(page))) return {};
    }
  }
  return reader.check_matches(file);
}

// Merges the files of one leg, which are ordered by `after`. It remembers a checksum for each batch
// that a later file may repeat, which are at most those of one file.
class LegReader {
 public:
  LegReader(FileSystem& files, const Archive& archive, const RecoveryPlan::Leg& leg,
            uint64_t base_ms)
      : files_(files),
        archive_(archive),
        leg_(leg),
        base_ms_(base_ms),
        base_(leg.after),
        reached_(leg.after) {}

  // Without `take`, it only checks, and continues behind the batches that no intact file has.
  Status read(const ArchivedBatchSink& take) {
    for (std::span rest(leg_.files); !rest.empty(); rest = rest.subspan(1)) {
      if (rest.front().is_empty()) continue;
      if (rest.front().after > reached_) {
        if (take) break;
        base_ = reached_ = rest.front().after;
        base_checksum_.reset();
      }
      KVHOST_TRY(read_first(rest, take));
      if (disagrees_ && take) break;
    }
    return {};
  }
  bool is_complete() const { return reached_ == leg_.last && !disagrees_; }
  bool disagrees() const { return disagrees_; }
  uint64_t reached() const { return reached_; }
  const std::vector<Damage>& damage() const { return damage_; }

 private:
  static constexpr const char* kEarlierWrite =
      "the backup, which has an earlier write with that version";

  Status read_first(std::span<const ArchivedFile> rest, const ArchivedBatchSink& take) {
    const ArchivedFile& file = rest.front();
    while (!seen_.empty() && seen_.front().first <= file.after) seen_.pop_front();
    std::size_t index = 0;
    uint64_t previous = file.after;
    const auto merge = [&](std::string_view batch) -> Result<bool> {
      const uint64_t last = last_sequence_of(batch);
      const uint64_t follows = std::exchange(previous, last);
      if (last < base_) return true;
      if (last == base_) return is_last_write_of_base(file, batch);
      if (last > leg_.last) return false;
      // After a rewind of the clock, the file would begin before `late_base_ms_`.
      if (file.after == leg_.after && file.after_ms >= late_base_ms_) {
        return disagree(file, base_, kEarlierWrite);
      }
      const std::pair entry(last, checksum64(batch));
      const bool is_new = index == seen_.size();
      if (is_new ? follows != reached_ : entry != seen_[index]) {
        return disagree(file, last, source_);
      }
      ++index;
      if (!is_new) return true;
      if (take) KVHOST_TRY(take(batch));
      seen_.push_back(entry);
      reached_ = last;
      return true;
    };
    const uint64_t before = reached_;
    const Status read = read_archived_file(files_, archive_, rest, merge, damage_);
    // A file that ends at the base is only compared with it, and may have a key from before it.
    if (read.code() != StatusCode::ENCRYPTION_KEY_MISSING || file.last > base_) KVHOST_TRY(read);
    if (reached_ != before) source_ = file.path;
    return {};
  }

  // A node whose data directory was rolled back has made other writes with the same versions. The
  // clock may have been rewound after a file's last write, so the next file decides that case.
  bool is_last_write_of_base(const ArchivedFile& file, std::string_view batch) {
    if (time_of(batch) > base_ms_) {
      if (file.last > base_) return disagree(file, base_, kEarlierWrite);
      late_base_ms_ = time_of(batch);
    }
    if (!base_checksum_) {
      base_checksum_ = checksum64(batch);
      source_ = file.path;
    }
    return base_checksum_ == checksum64(batch) || disagree(file, base_, source_);
  }

  // Returns false.
  bool disagree(const ArchivedFile& file, uint64_t version, const std::string& other) {
    disagrees_ = true;
    damage_.push_back({file.path, file.path + ": the batch that ends at version " +
                                      std::to_string(version) + " disagrees with " + other});
    return false;
  }

  FileSystem& files_;
  const Archive& archive_;
  const RecoveryPlan::Leg& leg_;
  const uint64_t base_ms_;              // not before the write `base_`
  uint64_t late_base_ms_ = UINT64_MAX;  // a file's time for that write, if it is after `base_ms_`
  std::optional<uint64_t> base_checksum_;
  uint64_t base_;
  uint64_t reached_;
  std::deque<std::pair<uint64_t, uint64_t>> seen_;  // a batch's last version and its checksum
  std::string source_ = "the state that it should continue";
  bool disagrees_ = false;
  std::vector<Damage> damage_;
};

// Empty unless the backup is a scheduled one, whose name is 20260131T235959.999Z-NODE.
std::string node_of(const ArchivedBackup& backup) {
  constexpr std::size_t kZoneOffset = 19;
  return backup.name.find("Z-") == kZoneOffset ? backup.name.substr(kZoneOffset + 2) : "";
}

std::set<std::string> nodes_with_backups(std::span<const ArchiveRun> runs) {
  std::set<std::string> nodes;
  for (const ArchiveRun& run : runs) {
    for (const ArchivedBackup& backup : run.backups) nodes.insert(node_of(backup));
  }
  nodes.erase("");
  return nodes;
}

// Nobody prunes the backups of a member that has left or has stopped leading, and the other members
// do not keep the history that continues them. Returns the newest backup before the run `next` if
// only such members made the backups before it.
const ArchivedBackup* abandoned_backup(std::span<const ArchiveRun> runs, const ArchiveRun& next) {
  const auto is_same = [&](const ArchiveRun& run) {
    return run.leg.incarnation == next.leg.incarnation;
  };
  const std::span before(&*std::ranges::find_if(runs, is_same), &next);
  const ArchiveRun& last = *std::find_if(runs.rbegin(), runs.rend(), is_same);
  const auto earlier = nodes_with_backups(before);
  const auto current = nodes_with_backups({&last, 1});
  if (earlier.empty() || current.empty()) return nullptr;
  if (std::ranges::find_first_of(earlier, current) != earlier.end()) return nullptr;
  const auto has_backup = [](const ArchiveRun& run) { return !run.backups.empty(); };
  return &std::find_if(before.rbegin(), before.rend(), has_backup)->backups.back();
}

// History that is older than all backups of its incarnation is left over from pruning.
void check_links(const ArchiveLinks& links, VerifyReport& report) {
  const ArchiveRun* previous = nullptr;
  bool has_any_backup = false;
  bool has_backup = false;  // that leads into the current incarnation
  const std::span runs(links.runs());
  for (const ArchiveRun& run : runs) {
    const bool is_restorable = links.interval_of(run).has_value();
    const bool follows = previous != nullptr && previous->leg.incarnation == run.leg.incarnation;
    const bool is_newest = &run == &runs.back();
    const bool ends_incarnation = is_newest || (&run)[1].leg.incarnation != run.leg.incarnation;
    has_backup = has_backup && follows;
    if (!run.leg.files.empty() && has_backup) {
      const std::string gap = "the changes after version " + std::to_string(previous->leg.last) +
                              " and up to " + std::to_string(run.leg.after) + " are missing";
      const ArchivedBackup* const alone = is_restorable && previous->leg.files.empty()
                                              ? &previous->backups.back()
                                              : abandoned_backup(runs, run);
      if (alone != nullptr) {
        report.notes.push_back("no history continues " + alone->name + ": " + gap);
      } else {
        report.damage.push_back({run.leg.files.front().path, "the chain is broken: " + gap});
      }
    } else if (!is_restorable && ends_incarnation && (has_any_backup || is_newest)) {
      report.damage.push_back({run.leg.files.front().path, "no backup leads to this file"});
    }
    has_backup = has_backup || is_restorable;
    has_any_backup = has_any_backup || is_restorable;
    previous = &run;
  }
}

}  // namespace

Status diverged_archive(const std::string& problem) {
  return Status(
             StatusCode::CORRUPTION,
             problem +
                 "; restore one backup by its name, or remove the files of the member that "
                 "is wrong, or the backups and files that a node abandoned when its data directory "
                 "was rolled back")
      .with_reason(kDivergedArchive);
}

// The names of a node's backups rise even if its clock does not.
Status check_backups_advance(const Archive& archive, uint64_t incarnation) {
  std::vector<ArchivedBackup> backups = archive.backups;
  std::ranges::sort(backups, std::greater(), &ArchivedBackup::name);
  std::map<std::string, ArchivedBackup> newest;
  for (const ArchivedBackup& backup : backups) {
    if (backup.incarnation != incarnation || node_of(backup).empty()) continue;
    const ArchivedBackup& later = newest.try_emplace(node_of(backup), backup).first->second;
    if (later.version >= backup.version) continue;
    return diverged_archive(backup.name + " has writes that the later backup " + later.name +
                            " lacks");
  }
  return {};
}

Status read_archived_file(FileSystem& files, const Archive& archive,
                          std::span<const ArchivedFile> upcoming,
                          const std::function<Result<bool>(std::string_view batch)>& take,
                          std::vector<Damage>& damage) {
  const ArchivedFile& file = upcoming.front();
  const Result<std::string> fetched =
      archive.fetch ? archive.fetch(upcoming) : Result<std::string>(file.path);
  if (fetched.status().code() == StatusCode::CORRUPTION) {
    damage.push_back({file.path, fetched.error().message()});
    return {};
  }
  KVHOST_TRY(fetched.status());
  const std::string& path = *fetched;
  Result<bool> wants_more = true;
  const Status read =
      read_checked_batches(files, path, file, archive.database, [&](std::string_view batch) {
        wants_more = take(batch);
        return wants_more.value_or(false);
      });
  if (read.code() == StatusCode::ENCRYPTION_KEY_MISSING) {
    return path == file.path ? read : read.with_context(file.path);
  }
  if (!read) {
    damage.push_back(
        {file.path, (path == file.path ? read : read.with_context(file.path)).message()});
  }
  return wants_more.status();
}

Status read_planned_batches(FileSystem& files, const Archive& archive, const RecoveryPlan& plan,
                            uint64_t backup_ms,
                            const std::function<Status(std::string_view batch)>& take) {
  for (const RecoveryPlan::Leg& leg : plan.legs) {
    LegReader reader(files, archive, leg, &leg == plan.legs.data() ? backup_ms : UINT64_MAX);
    KVHOST_TRY(reader.read(take));
    if (reader.is_complete()) continue;
    std::string text = reader.damage().empty()
                           ? "no batch ends at version " + std::to_string(leg.last)
                           : reader.damage().back().problem;
    if (reader.disagrees()) return diverged_archive(text);
    text += "; the history is intact up to version " + std::to_string(reader.reached()) +
            ", which --before " + std::to_string(reader.reached() + 1) + " restores";
    return {StatusCode::CORRUPTION, text};
  }
  return {};
}

Status verify_history_file(FileSystem& files, const ArchivedFile& file, uint64_t database) {
  return read_checked_batches(files, file.path, file, database,
                              [](std::string_view) { return true; });
}

Status verify_history(FileSystem& files, const Archive& archive, VerifyReport& report) {
  const ArchiveLinks links(archive);
  for (const ArchiveRun& run : links.runs()) {
    LegReader reader(files, archive, run.leg, UINT64_MAX);
    KVHOST_TRY(reader.read({}));
    report.damage.insert(report.damage.end(), reader.damage().begin(), reader.damage().end());
  }
  std::set<uint64_t> incarnations;
  for (const ArchivedBackup& backup : archive.backups) {
    if (!incarnations.insert(backup.incarnation).second) continue;
    if (const Status checked = check_backups_advance(archive, backup.incarnation); !checked) {
      report.damage.push_back(
          {"incarnation " + identity_text(backup.incarnation), checked.message()});
    }
  }
  check_links(links, report);
  return {};
}

}  // namespace kvhost::engine
