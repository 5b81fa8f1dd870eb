#include "kvhost/engine/backup.hpp"

#include <algorithm>
#include <map>

#include "backup/checked_copy.hpp"
#include "file/file_tree.hpp"
#include "file/whole_file.hpp"
#include "kvhost/engine/clock.hpp"
#include "log/log_format.hpp"
#include "verify/manifest_rewrite.hpp"
#include "verify/manifest_state.hpp"
#include "version/file_names.hpp"
#include "version/stored_keys.hpp"

namespace kvhost::engine {

namespace {

constexpr std::string_view kInfoName = "BACKUP";
constexpr uint64_t kMaxInfoBytes = uint64_t{64} << 20;

std::string info_path(const std::string& backup) { return backup + "/" + std::string(kInfoName); }

Result<BackupInfo> read_info(FileSystem& files, const std::string& backup) {
  const std::string path = info_path(backup);
  KVHOST_TRY_ASSIGN(const bool there, files.exists(path));
  if (!there) {
    KVHOST_TRY_ASSIGN(const bool has_directory, files.exists(backup));
    if (!has_directory) return Status(StatusCode::INVALID_ARGUMENT, backup + ": no such directory");
    return Status(StatusCode::INVALID_ARGUMENT,
                  path + ": file not found; specify the backup's own directory, not its parent");
  }
  KVHOST_TRY_ASSIGN(const std::string text, read_whole_file(files, path, kMaxInfoBytes));
  return decode_backup_info(text, path);
}

std::string table_entry(const TableFile& file) {
  return std::string(kTablesDirectory) + "/" + table_name(file.number());
}

// The files that make up the database in `source`, CURRENT last: a copy that breaks off is none.
Result<std::vector<std::string>> files_of(FileSystem& files, const std::string& source,
                                          const ManifestState& manifest) {
  std::vector<std::string> names;
  manifest.version->for_each_file(
      [&](const SortedRun&, const TableFilePtr& file) { names.push_back(table_entry(*file)); });
  const std::string log = log_path(source);
  KVHOST_TRY_ASSIGN(const bool has_log, files.exists(log));
  if (has_log) {
    KVHOST_TRY_ASSIGN(const auto segments, files.list(log));
    for (const std::string& name : segments) {
      if (parse_segment_file_name(name)) names.push_back(std::string(kLogDirectory) + "/" + name);
    }
  }
  names.push_back(manifest.path.substr(manifest.path.rfind('/') + 1));
  names.emplace_back(kCurrentName);
  return names;
}

Status make_folders(FileSystem& files, const std::string& directory) {
  KVHOST_TRY(files.create_directories(tables_path(directory)));
  return files.create_directories(log_path(directory));
}

Status sync_folders(FileSystem& files, const std::string& directory) {
  KVHOST_TRY(files.sync_directory(tables_path(directory)));
  KVHOST_TRY(files.sync_directory(log_path(directory)));
  return files.sync_directory(directory);
}

// The new name is the last thing to appear.
Status publish(FileSystem& files, const std::string& partial, const std::string& path) {
  KVHOST_TRY(files.rename(partial, path));
  return files.sync_directory(parent_directory(path));
}

Status damaged(const VerifyReport& report, const std::string& what) {
  return {StatusCode::CORRUPTION, what + ": " + report.damage.front().problem};
}

// An earlier backup whose tables a new one may share.
struct BackupBase {
  std::string directory;
  std::function<bool()> is_cancelled;
  uint64_t linked_bytes = 0;
};

// The base's entries for those tables of `wanted` that it has too, by name. The identity shows that
// it is the same table, because another database uses the same file numbers.
std::map<std::string, BackupFile> shared_tables(FileSystem& files, const std::string& base,
                                                const Version& wanted) {
  std::map<std::string, BackupFile> shared;
  if (base.empty()) return shared;
  const auto info = read_info(files, base);
  const auto manifest = read_manifest_state(files, base);
  if (!info || !manifest || !manifest->damage.is_ok()) return shared;
  std::map<std::string, FileIdentity> identities;
  manifest->version->for_each_file([&](const SortedRun&, const TableFilePtr& file) {
    identities[table_entry(*file)] = file->metadata().identity;
  });
  for (const BackupFile& file : info->files) shared[file.name] = file;
  std::map<std::string, BackupFile> same;
  wanted.for_each_file([&](const SortedRun&, const TableFilePtr& file) {
    const auto known = identities.find(table_entry(*file));
    if (known == identities.end() || known->second != file->metadata().identity) return;
    same.insert(shared.extract(known->first));
  });
  return same;
}

Result<BackupInfo> fill(FileSystem& files, const std::string& source, const std::string& partial,
                        BackupInfo info, BackupBase& base) {
  KVHOST_TRY_ASSIGN(const ManifestState manifest, read_manifest_state(files, source));
  KVHOST_TRY(manifest.damage);
  KVHOST_TRY(make_folders(files, partial));
  KVHOST_TRY_ASSIGN(const auto names, files_of(files, source, manifest));
  const auto shared = shared_tables(files, base.directory, *manifest.version);
  for (const std::string& name : names) {
    if (base.is_cancelled && base.is_cancelled()) {
      return Status(StatusCode::CANCELLED, "the backup was cancelled");
    }
    if (const auto old = shared.find(name); old != shared.end()) {
      const std::string path = base.directory + "/" + name;
      if (compare_with(files, path, old->second) && files.link(path, partial + "/" + name)) {
        info.files.push_back(old->second);
        base.linked_bytes += old->second.bytes;
        continue;
      }
    }
    KVHOST_TRY_ASSIGN(const CopiedBytes copied,
                      copy_counting(files, source + "/" + name, partial + "/" + name));
    info.files.push_back({name, copied.bytes, copied.checksum});
  }
  KVHOST_TRY(sync_folders(files, partial));
  KVHOST_TRY_ASSIGN(const VerifyReport report, verify_database(files, partial));
  if (!report.is_whole()) return damaged(report, "the copied data is corrupt");
  info.last_sequence = report.last_sequence;
  KVHOST_TRY(
      write_file_atomically(files, partial, std::string(kInfoName), encode_backup_info(info)));
  return info;
}

// Where a restore gathers its files. A directory that is there is filled in place: it may be a
// mount point or stand behind a symlink, and what lies beside it is on another disk.
std::string restore_path(const std::string& data_dir, bool is_there) {
  return unfinished_path(is_there ? data_dir + "/restore" : data_dir);
}

Status check_is_empty(FileSystem& files, const std::string& data_dir) {
  KVHOST_TRY_ASSIGN(const auto names, files.list(data_dir));
  const std::string earlier = restore_path(data_dir, true).substr(data_dir.size() + 1);
  for (const std::string& name : names) {
    // A killed attempt leaves its folder, and a node that then refuses to start leaves its lock.
    if (is_volume_entry(name) || name == earlier || name == kLockName) continue;
    return {StatusCode::CONFLICT, data_dir + ": expected an empty directory, found \"" + name +
                                      "\" in it; restore to another directory, or move the "
                                      "contents aside while no node runs there"};
  }
  return Status::ok();
}

// What lies in `partial`, a folder of `data_dir`, moves up; CURRENT last, as without it there is no
// database.
Status move_up(FileSystem& files, const std::string& partial, const std::string& data_dir) {
  KVHOST_TRY_ASSIGN(const auto names, files.list(partial));
  std::vector<std::string> moved;
  const auto move_rest = [&]() -> Status {
    for (const std::string& name : names) {
      if (name == kCurrentName) continue;
      KVHOST_TRY(files.rename(partial + "/" + name, data_dir + "/" + name));
      moved.push_back(name);
    }
    KVHOST_TRY(files.sync_directory(data_dir));
    return files.rename(partial + "/" + std::string(kCurrentName), current_path(data_dir));
  };
  if (const Status failure = move_rest(); !failure.is_ok()) {
    // Back, to be removed with the rest: the directory is empty again for the next attempt.
    for (const std::string& name : moved) {
      static_cast<void>(files.rename(data_dir + "/" + name, partial + "/" + name));
    }
    return failure;
  }
  KVHOST_TRY(files.sync_directory(data_dir));
  return files.remove_directory(partial);
}

// Creates the backup `path`, whose files `write` puts into an empty folder. A lock keeps a second
// writer of the same name from removing that folder as the remains of an earlier attempt.
Status write_exclusively(FileSystem& files, const std::string& path, const BackupFetch& write) {
  const std::string partial = unfinished_path(path);
  const std::string lock_file = unfinished_path(path + ".lock");
  KVHOST_TRY(files.create_directories(parent_directory(path)));
  const auto lock = files.lock(lock_file);
  // A file system without locks can still take backups.
  if (!lock && lock.error().code() == StatusCode::LOCKED) {
    return {StatusCode::CONFLICT,
            "another backup is being written to " + path + "; choose another name"};
  }
  const Status written = [&]() -> Status {
    KVHOST_TRY_ASSIGN(const bool taken, files.exists(path));
    if (taken) return {StatusCode::CONFLICT, path + " already exists; choose another name"};
    KVHOST_TRY(remove_file_tree(files, partial));
    KVHOST_TRY(write(partial).with_context("backup " + path));
    return publish(files, partial, path).with_context("backup " + path);
  }();
  // What cannot be removed now is removed by the next attempt.
  if (!written.is_ok()) static_cast<void>(remove_file_tree(files, partial));
  static_cast<void>(files.remove(lock_file));
  return written;
}

Result<BackupInfo> write_backup(FileSystem& files, const std::string& source,
                                const std::string& root, const std::string& name,
                                uint64_t created_at_ms, BackupBase& base) {
  KVHOST_TRY(check_backup_name(name));
  KVHOST_TRY(check_is_database(files, source));
  KVHOST_TRY_ASSIGN(const bool has_lock, files.exists(lock_path(source)));
  std::unique_ptr<FileLock> lock;
  if (has_lock) {
    KVHOST_TRY_ASSIGN(lock, files.lock(lock_path(source)));
  }
  BackupInfo info{name, created_at_ms, 0, {}};
  KVHOST_TRY(write_exclusively(files, root + "/" + name, [&](const std::string& partial) -> Status {
    KVHOST_TRY_ASSIGN(info, fill(files, source, partial, info, base));
    return {};
  }));
  return info;
}

std::vector<BackupEntry> read_entries(FileSystem& files, const std::string& root,
                                      const std::vector<std::string>& names) {
  std::vector<BackupEntry> entries;
  for (const std::string& name : names) {
    if (!check_backup_name(name).is_ok()) continue;
    // A folder that cannot be examined is listed with that error.
    if (!files.exists(info_path(root + "/" + name)).value_or(true)) continue;
    BackupEntry entry;
    entry.name = name;
    auto info = read_info(files, root + "/" + name);
    // A service may have pruned the backup meanwhile.
    if (!info && !files.exists(root + "/" + name).value_or(true)) continue;
    entry.status = info.status();
    if (info) entry.info = std::move(*info);
    entries.push_back(std::move(entry));
  }
  return entries;
}

}  // namespace

Result<BackupInfo> create_backup(FileSystem& files, const std::string& source,
                                 const std::string& root, const std::string& name,
                                 uint64_t created_at_ms) {
  BackupBase none;
  return write_backup(files, source, root, name, created_at_ms, none);
}

Result<IncrementalBackup> create_incremental_backup(FileSystem& files, const std::string& source,
                                                    const std::string& root,
                                                    const std::string& name, uint64_t created_at_ms,
                                                    const std::function<bool()>& is_cancelled) {
  BackupBase base{{}, is_cancelled};
  KVHOST_TRY_ASSIGN(const ManifestState manifest, read_manifest_state(files, source));
  KVHOST_TRY(manifest.damage);
  auto earlier = list_backups(files, root).value_or(std::vector<BackupEntry>());
  std::ranges::sort(earlier, std::greater(),
                    [](const auto& one) { return one.info.created_at_ms; });
  // Several nodes may share the directory.
  for (const BackupEntry& entry : earlier) {
    if (shared_tables(files, root + "/" + entry.name, *manifest.version).empty()) continue;
    base.directory = root + "/" + entry.name;
    break;
  }
  KVHOST_TRY_ASSIGN(BackupInfo info, write_backup(files, source, root, name, created_at_ms, base));
  return IncrementalBackup{std::move(info), base.linked_bytes};
}

Result<std::vector<BackupEntry>> list_backups(FileSystem& files, const std::string& root) {
  KVHOST_TRY_ASSIGN(const bool there, files.exists(root));
  if (!there) {
    return Status(StatusCode::INVALID_ARGUMENT, root + ": no such directory");
  }
  // If a backup is pruned after its name was listed, its successor may not be among the names.
  constexpr int kAttempts = 10;
  KVHOST_TRY_ASSIGN(auto names, files.list(root));
  for (int attempt = 1;; ++attempt) {
    std::vector<BackupEntry> entries = read_entries(files, root, names);
    KVHOST_TRY_ASSIGN(auto current, files.list(root));
    if (current == names || attempt == kAttempts) return entries;
    names = std::move(current);
  }
}

Result<VerifyReport> verify_backup(FileSystem& files, const std::string& backup) {
  const auto info = read_info(files, backup);
  if (!info && info.error().code() != StatusCode::CORRUPTION) return info.error();
  VerifyReport report;
  std::vector<Damage> damage;
  if (!info) damage.push_back({info_path(backup), info.error().message()});
  if (info) {
    for (const BackupFile& file : info->files) {
      const std::string path = backup + "/" + file.name;
      const Status same = compare_with(files, path, file);
      if (same.code() == StatusCode::CORRUPTION) damage.push_back({path, same.message()});
      if (!same.is_ok() && same.code() != StatusCode::CORRUPTION) return same;
    }
  }
  KVHOST_TRY_ASSIGN(report, verify_database(files, backup));
  report.damage.insert(report.damage.begin(), damage.begin(), damage.end());
  return report;
}

namespace {

// `gather` leaves the listed files, compared and synced, in the directory that it is given.
Status restore_with(FileSystem& files, const BackupInfo& info, const BackupFetch& gather,
                    const std::string& data_dir, const RestoreStep& step, uint64_t jump) {
  if (jump > kLargestRestoreJump) {
    return {StatusCode::INVALID_ARGUMENT,
            "a restore skips at most " + std::to_string(kLargestRestoreJump) + " versions"};
  }
  KVHOST_TRY_ASSIGN(const bool is_there, files.exists(data_dir));
  if (is_there) KVHOST_TRY(check_is_empty(files, data_dir));
  const std::string partial = restore_path(data_dir, is_there);
  KVHOST_TRY(remove_file_tree(files, partial));
  const auto restore = [&]() -> Status {
    KVHOST_TRY(make_folders(files, partial));
    KVHOST_TRY(gather(partial));
    KVHOST_TRY(check_all_keys(files, partial).status());
    KVHOST_TRY_ASSIGN(const uint64_t seen, step ? step(partial) : info.last_sequence);
    KVHOST_TRY(advance_stored_sequence(files, partial, seen, system_clock().wall_ms(), jump));
    KVHOST_TRY(sync_folders(files, partial));
    return is_there ? move_up(files, partial, data_dir) : publish(files, partial, data_dir);
  };
  const Status restored = restore();
  if (restored.is_ok()) return restored;
  static_cast<void>(remove_file_tree(files, partial));
  return restored.with_context("restore to " + data_dir);
}

Status fetch_and_compare(FileSystem& files, const BackupInfo& info, const BackupFetch& fetch,
                         const std::string& directory) {
  // Decoding checks that no name leads out of the directory.
  KVHOST_TRY(decode_backup_info(encode_backup_info(info), "the list of files").status());
  KVHOST_TRY(fetch(directory));
  for (const BackupFile& file : info.files) {
    KVHOST_TRY(compare_with(files, directory + "/" + file.name, file));
    KVHOST_TRY_ASSIGN(const auto opened, files.open_positioned(directory + "/" + file.name));
    KVHOST_TRY(opened->sync());
    KVHOST_TRY(opened->close());
  }
  return Status::ok();
}

}  // namespace

Result<BackupInfo> restore_backup(FileSystem& files, const std::string& backup,
                                  const std::string& data_dir) {
  return restore_backup(files, backup, data_dir, {});
}

Result<BackupInfo> restore_backup(FileSystem& files, const std::string& backup,
                                  const std::string& data_dir, const RestoreStep& step) {
  return restore_backup(files, backup, data_dir, step, 0);
}

Result<BackupInfo> restore_backup(FileSystem& files, const std::string& backup,
                                  const std::string& data_dir, const RestoreStep& step,
                                  uint64_t jump) {
  KVHOST_TRY_ASSIGN(BackupInfo info, read_info(files, backup));
  KVHOST_TRY(check_all_keys(files, backup).status());
  const auto copy = [&](const std::string& partial) -> Status {
    for (const BackupFile& file : info.files) {
      const std::string from = backup + "/" + file.name;
      KVHOST_TRY_ASSIGN(const bool is_there, files.exists(from));
      if (!is_there) return {StatusCode::CORRUPTION, from + ": the file is missing"};
      KVHOST_TRY_ASSIGN(const CopiedBytes copied,
                        copy_counting(files, from, partial + "/" + file.name));
      KVHOST_TRY(check_copied(from, file, copied));
    }
    return Status::ok();
  };
  KVHOST_TRY(restore_with(files, info, copy, data_dir, step, jump));
  return info;
}

Status restore_received_backup(FileSystem& files, const BackupInfo& info, const BackupFetch& fetch,
                               const std::string& data_dir, const RestoreStep& step) {
  return restore_received_backup(files, info, fetch, data_dir, step, 0);
}

Status restore_received_backup(FileSystem& files, const BackupInfo& info, const BackupFetch& fetch,
                               const std::string& data_dir, const RestoreStep& step,
                               uint64_t jump) {
  return restore_with(
      files, info,
      [&](const std::string& partial) { return fetch_and_compare(files, info, fetch, partial); },
      data_dir, step, jump);
}

Result<BackupInfo> describe_backup(FileSystem& files, const std::string& source,
                                   const std::string& name, uint64_t created_at_ms) {
  KVHOST_TRY(check_backup_name(name));
  KVHOST_TRY_ASSIGN(const VerifyReport report, verify_database(files, source));
  if (!report.is_whole()) return damaged(report, "the data to back up is corrupt");
  KVHOST_TRY_ASSIGN(const ManifestState manifest, read_manifest_state(files, source));
  KVHOST_TRY_ASSIGN(const auto names, files_of(files, source, manifest));
  BackupInfo info{name, created_at_ms, report.last_sequence, {}};
  for (const std::string& file : names) {
    KVHOST_TRY_ASSIGN(const CopiedBytes found, count_bytes(files, source + "/" + file));
    info.files.push_back({file, found.bytes, found.checksum});
  }
  return info;
}

Status receive_backup(FileSystem& files, const BackupInfo& info, const BackupFetch& fetch,
                      const std::string& root) {
  KVHOST_TRY(check_backup_name(info.name));
  return write_exclusively(
      files, root + "/" + info.name, [&](const std::string& partial) -> Status {
        KVHOST_TRY(make_folders(files, partial));
        KVHOST_TRY(fetch_and_compare(files, info, fetch, partial));
        KVHOST_TRY(sync_folders(files, partial));
        const Result<VerifyReport> copy = verify_database(files, partial);
        // The sender has verified the content, so without its keys the checksums suffice.
        if (copy.status().code() != StatusCode::ENCRYPTION_KEY_MISSING) KVHOST_TRY(copy.status());
        if (copy && !copy->is_whole()) return damaged(*copy, "the received data is corrupt");
        return write_file_atomically(files, partial, std::string(kInfoName),
                                     encode_backup_info(info));
      });
}

}  // namespace kvhost::engine
