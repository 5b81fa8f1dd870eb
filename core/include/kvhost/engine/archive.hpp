// Point-in-time recovery from an archive, which is the backups of one database and copies of its
// closed history files. The files of several members may overlap and fill each other's gaps.
//
// Threads:   any, for different archives.
// Errors:    a target that cannot be restored fails with one of the reasons below, and the message
//            names what can. Otherwise CORRUPTION, NO_SPACE, IO_ERROR, and those of Archive::fetch.
// Format:    docs/formats/backup.md
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "kvhost/engine/file_system.hpp"
#include "kvhost/engine/history_files.hpp"
#include "kvhost/engine/verify.hpp"
#include "kvhost/moment.hpp"

namespace kvhost::engine {

inline constexpr std::string_view kBeforeArchive = "before-archive";  // COMPACTED
inline constexpr std::string_view kBeyondArchive = "beyond-archive";  // INVALID_ARGUMENT
inline constexpr std::string_view kBrokenChain = "broken-chain";      // CORRUPTION

struct ArchivedBackup {
  std::string name;
  uint64_t incarnation = 0;
  uint64_t version = 0;
  uint64_t created_at_ms = 0;
};

struct ArchivedFile : HistoryFile {
  std::string path;
};

struct Archive {
  uint64_t database = 0;
  std::vector<ArchivedBackup> backups;
  std::vector<ArchivedFile> files;
  // Returns a local path for the first of `upcoming`, which is valid until the next call. The
  // others are needed next. Without this function, the files' own paths are local.
  std::function<Result<std::string>(std::span<const ArchivedFile> upcoming)> fetch;
};

// A state of the database, with the version and the time of its last write.
struct RestorePoint {
  uint64_t incarnation = 0;
  uint64_t version = 0;
  uint64_t time_ms = 0;
};

// Every state from the first version to the last can be restored.
struct RestorableInterval {
  uint64_t incarnation = 0;
  uint64_t first_version = 0;
  uint64_t last_version = 0;
  uint64_t first_ms = 0;
  uint64_t last_ms = 0;
  bool has_history = false;  // false for a backup that no file continues

  std::string to_string() const;
};

// Oldest first. It reads no file.
std::vector<RestorableInterval> restorable_intervals(const Archive& archive);

// Reads every history file. Adds corrupt files, disagreements and broken chains to the report.
Status verify_history(FileSystem& files, const Archive& archive, VerifyReport& report);

// Fails with CORRUPTION if the backup, whose intact files are in `directory`, has other writes than
// the history has for the same versions. verify_history() reports corrupt history files.
Status verify_backup_matches_history(FileSystem& files, const Archive& archive,
                                     const ArchivedBackup& backup, const std::string& directory);

// Reads one closed history file in full.
Status verify_history_file(FileSystem& files, const ArchivedFile& file, uint64_t database);

struct RecoveryPlan {
  // The files that continue the state `after` within one incarnation, up to the version `last`.
  struct Leg {
    uint64_t incarnation = 0;
    uint64_t after = 0;
    uint64_t last = 0;
    std::vector<ArchivedFile> files;
  };

  RestorePoint target;
  ArchivedBackup backup;
  std::vector<Leg> legs;  // oldest first
};

// Finds the state that precedes the change with the version `before`, or all changes from that time
// on, and the way to it from the nearest backup. A batch is never split. Without `before`, the
// target is the archive's newest state.
Result<RecoveryPlan> plan_recovery(FileSystem& files, const Archive& archive,
                                   std::optional<Moment> before, uint64_t now_ms);

// Adds the plan's changes to the copy of its backup in `directory`, as a RestoreStep (backup.hpp).
Result<uint64_t> roll_forward(FileSystem& files, const Archive& archive, const RecoveryPlan& plan,
                              const std::string& directory);

// Reports the puts to `space` that lead to the plan's target, from the oldest backup that does.
Status read_archived_puts(
    FileSystem& files, const Archive& archive, const RecoveryPlan& plan, uint32_t space,
    const std::function<void(std::string_view key, std::string_view value, uint64_t time_ms)>& put);

// The value of a key after roll_forward(), regardless of its expiry.
Result<std::optional<std::string>> read_restored_key(FileSystem& files,
                                                     const std::string& directory, uint32_t space,
                                                     std::string_view key);

}  // namespace kvhost::engine
