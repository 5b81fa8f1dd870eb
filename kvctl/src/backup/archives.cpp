// Finds, shows and verifies the archives of a place.
#include <algorithm>
#include <charconv>
#include <filesystem>
#include <set>

#include "backup/point_in_time.hpp"
#include "kvhost/engine/identity.hpp"
#include "kvhost/time_text.hpp"
#include "text.hpp"
#include "verify_report.hpp"

namespace kvhost::kvctl {
namespace {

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

Result<Archives> read_current_archives(BackupPlace& place) {
  place.forget_contents();
  KVHOST_TRY_ASSIGN(const Listings backups, place.list());
  return read_archives(place, backups);
}

// What a service prunes during the check looks like corruption, so the check then starts again.
Result<engine::VerifyReport> verify_archives(BackupPlace& place) {
  constexpr int kAttempts = 20;
  KVHOST_TRY_ASSIGN(Archives archives, read_current_archives(place));
  for (int attempt = 1;; ++attempt) {
    engine::VerifyReport report;
    for (const auto& entry : archives) {
      KVHOST_TRY(engine::verify_history(engine::posix_file_system(), entry.second.archive, report));
    }
    if (report.is_whole() || attempt == kAttempts) return report;
    const std::set<std::string> checked = parts_of(archives);
    KVHOST_TRY_ASSIGN(archives, read_current_archives(place));
    if (std::ranges::includes(parts_of(archives), checked)) return report;
  }
}

}  // namespace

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
  KVHOST_TRY_ASSIGN(engine::VerifyReport all, verify_archives(place));
  KVHOST_TRY_ASSIGN(const Listings backups, place.list());
  for (const auto& [name, backup] : backups) {
    if (backup && !backup->shards.empty()) continue;
    const Result<engine::VerifyReport> report = backup ? place.verify(name) : backup.error();
    if (!report || !report->is_whole()) {
      place.forget_contents();
      KVHOST_TRY_ASSIGN(const Listings remaining, place.list());
      if (!remaining.contains(name)) {
        all.notes.push_back(place.path_of(name) + " was removed during the check");
        continue;
      }
    }
    add_report(all, place.path_of(name), report);
  }
  return all;
}

}  // namespace kvhost::kvctl
