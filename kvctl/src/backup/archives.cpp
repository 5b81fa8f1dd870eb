// Finds, shows and verifies the archives of a place.
#include <algorithm>
#include <charconv>
#include <filesystem>
#include <set>

#include "backup/point_in_time.hpp"
#include "backup/pruning.hpp"
#include "kvhost/engine/identity.hpp"
#include "kvhost/time_text.hpp"
#include "offline/verify_report.hpp"
#include "text.hpp"

namespace kvhost::kvctl {
namespace {

constexpr int kReadAttempts = 20;

// Returns 0 unless `text` is an id.
uint64_t identity_number(const std::string& text) {
  uint64_t number = 0;
  std::from_chars(text.data(), text.data() + text.size(), number, 16);
  return engine::identity_text(number) == text ? number : 0;
}

// The backups and the history files with writes.
std::set<std::string> parts_of(const Archives& archives) {
  std::set<std::string> parts;
  for (const auto& [database, one] : archives) {
    for (const engine::ArchivedBackup& backup : one.archive.backups) parts.insert(backup.name);
    for (const engine::ArchivedFile& file : one.archive.files) {
      if (!file.is_empty()) parts.insert(file.path);
    }
  }
  return parts;
}

Result<Archives> read_archives(BackupPlace& place, const Listings& backups) {
  KVHOST_TRY_ASSIGN(const backup::FileSizes files, place.history_files());
  Archives archives;
  for (const auto& [path, bytes] : files) {
    const std::string database = path.substr(0, path.find('/'));
    const std::string name = std::filesystem::path(path).filename();
    if (identity_number(database) == 0) continue;
    if (name.starts_with(backup::kShardLabel)) {
      archives[database].shard = name.substr(name.find('.') + 1);
    } else if (auto file = engine::HistoryFile::parse(name)) {
      file->bytes = bytes;
      archives[database].archive.files.push_back(
          {*file, place.path_of(std::string(backup::kHistoryFolder) + "/" + path)});
    }
  }
  for (auto& [database, one] : archives) {
    one.archive.database = identity_number(database);
    one.archive.fetch = [&place](auto upcoming) { return place.fetch(upcoming); };
    for (const auto& [name, backup] : backups) {
      if (!backup || backup->database != database) continue;
      one.archive.backups.push_back({name, identity_number(backup->incarnation),
                                     backup->last_sequence, backup->created_at_ms});
    }
  }
  return archives;
}

// What a service prunes or uploads during the check looks like corruption. If the place has
// changed, a finding therefore counts only when the next check repeats it.
Result<engine::VerifyReport> verify_archives(BackupPlace& place, PlaceContents& contents) {
  std::vector<engine::Damage> earlier;
  for (int attempt = 1;; ++attempt) {
    engine::VerifyReport report;
    for (const auto& entry : contents.archives) {
      KVHOST_TRY(engine::verify_history(engine::posix_file_system(), entry.second.archive, report));
    }
    constexpr auto kFile = &engine::Damage::file;
    const bool is_repeated = std::ranges::equal(report.damage, earlier, {}, kFile, kFile);
    if (report.is_whole() || is_repeated || attempt == kReadAttempts) return report;
    const std::set<std::string> checked = parts_of(contents.archives);
    KVHOST_TRY_ASSIGN(contents, read_place(place));
    if (parts_of(contents.archives) == checked) return report;
    earlier = std::move(report.damage);
  }
}

Result<engine::VerifyReport> verify_with_history(BackupPlace& place, const Archives& archives,
                                                 const std::string& name) {
  return place.verify(name, [&](const std::string& directory) {
    for (const auto& entry : archives) {
      const engine::Archive& archive = entry.second.archive;
      const auto found = std::ranges::find(archive.backups, name, &engine::ArchivedBackup::name);
      if (found == archive.backups.end()) continue;
      return engine::verify_backup_matches_history(engine::posix_file_system(), archive, *found,
                                                   directory);
    }
    return Status();
  });
}

}  // namespace

// History is pruned after the backup that needs it, so it is complete if no backup has changed.
Result<PlaceContents> read_place(BackupPlace& place) {
  KVHOST_TRY_ASSIGN(Listings backups, place.list());
  for (int attempt = 1;; ++attempt) {
    KVHOST_TRY_ASSIGN(Archives archives, read_archives(place, backups));
    place.forget_contents();
    KVHOST_TRY_ASSIGN(Listings current, place.list());
    constexpr auto kName = &Listings::value_type::first;
    if (std::ranges::equal(backups, current, {}, kName, kName) || attempt == kReadAttempts) {
      return PlaceContents{std::move(backups), std::move(archives)};
    }
    backups = std::move(current);
  }
}

std::string restorable_text(const Archives& archives) {
  std::string text;
  for (const auto& [database, one] : archives) {
    for (const engine::RestorableInterval& interval : engine::restorable_intervals(one.archive)) {
      if (!interval.has_history) continue;
      text += (one.shard.empty() ? "" : printable(one.shard) + ", ") + "database " + database;
      text += " is restorable from " + interval.to_string() + '\n';
    }
  }
  return text;
}

void add_restorable_end(const Archives& archives, const backup::Listing& backup,
                        boost::json::object& facts) {
  const auto found = archives.find(backup.database);
  if (found == archives.end()) return;
  for (const auto& interval : engine::restorable_intervals(found->second.archive)) {
    if (interval.has_history && interval.incarnation == identity_number(backup.incarnation) &&
        interval.first_version <= backup.last_sequence &&
        backup.last_sequence <= interval.last_version) {
      facts["restorable_to"] = {{"version", interval.last_version},
                                {"time", utc_time_text(interval.last_ms)}};
    }
  }
}

Result<engine::VerifyReport> verify_place(BackupPlace& place) {
  KVHOST_TRY_ASSIGN(PlaceContents contents, read_place(place));
  // The history would seem to lack its backups.
  KVHOST_TRY(check_identities_are_known(place, contents.backups));
  KVHOST_TRY_ASSIGN(engine::VerifyReport all, verify_archives(place, contents));
  KVHOST_TRY_ASSIGN(const Listings backups, place.list());
  for (const auto& [name, backup] : backups) {
    if (backup && !backup->shards.empty()) continue;
    const Result<engine::VerifyReport> report =
        backup ? verify_with_history(place, contents.archives, name) : backup.error();
    if (check_were_kept(place, {name}, outcome_of(report))) {
      KVHOST_TRY(add_report(all, place.path_of(name), report));
    } else {
      all.notes.push_back(place.path_of(name) + " was removed during the check");
    }
  }
  return all;
}

}  // namespace kvhost::kvctl
