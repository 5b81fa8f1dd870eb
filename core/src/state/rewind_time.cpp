#include "kvhost/engine/rewind_time.hpp"

#include <algorithm>

#include "kvhost/engine/engine.hpp"
#include "kvhost/engine/kept_history.hpp"
#include "verify/manifest_rewrite.hpp"
#include "verify/manifest_state.hpp"
#include "version/file_names.hpp"

namespace kvhost::engine {
namespace {

// Log time and the wall clock are rounded separately, so log time can lead without a wrong clock.
constexpr uint64_t kLeastRewindMs = 1000;

Status delete_expired_keys(Engine& engine, uint32_t space, uint64_t now_ms, RewindReport& report) {
  constexpr std::size_t kBatchBytes = std::size_t{1} << 18;
  ReadOptions with_expired;
  with_expired.now_ms = 1;
  with_expired.fill_cache = false;
  KVHOST_TRY_ASSIGN(const auto keys, engine.iterator(with_expired, {space, {}, {}}));
  WriteBatch batch;
  for (keys->seek_to_first(); keys->valid(); keys->next()) {
    if (keys->expires_at_ms() == 0) continue;
    if (keys->expires_at_ms() > now_ms) {
      ++report.keys_with_ttl;
      continue;
    }
    ++report.expired_keys;
    batch.erase(space, keys->key());
    if (batch.bytes().size() < kBatchBytes) continue;
    KVHOST_TRY(engine.write({}, batch).status());
    batch.clear();
  }
  KVHOST_TRY(keys->status());
  return engine.write({}, batch).status();
}

}  // namespace

Result<RewindReport> rewind_log_time(const std::string& directory, std::span<const uint32_t> spaces,
                                     const Environment& environment) {
  FileSystem& files =
      environment.file_system != nullptr ? *environment.file_system : posix_file_system();
  Clock& clock = environment.clock != nullptr ? *environment.clock : system_clock();
  KVHOST_TRY(check_is_database(files, directory));
  KVHOST_TRY_ASSIGN(const bool is_backup, files.exists(directory + "/BACKUP"));
  if (is_backup) {
    return Status(
        StatusCode::INVALID_ARGUMENT,
        directory + " is a backup and must not be modified; restore it to a data directory first");
  }
  Options options;
  options.wal_segment_size = uint64_t{4} << 20;
  options.max_key_size = UINT64_MAX;
  options.table_format = 1;  // the node may have peers that read no other
  Options keeping = options;
  KVHOST_TRY_ASSIGN(const bool has_history, keep_stored_history(files, directory, keeping));
  KVHOST_TRY_ASSIGN(auto engine, Engine::open(directory, keeping, environment));
  const uint64_t ahead_ms = engine->now_ms();
  const uint64_t wall_ms = clock.wall_ms();
  RewindReport report;
  if (ahead_ms < wall_ms + kLeastRewindMs) return report;
  // The history's times would be in the future, so it cannot stay.
  if (has_history) {
    KVHOST_TRY(engine->close());
    KVHOST_TRY_ASSIGN(engine, Engine::open(directory, options, environment));
  }
  report.rewound_ms = ahead_ms - wall_ms;
  for (const uint32_t space : spaces) {
    KVHOST_TRY(delete_expired_keys(*engine, space, ahead_ms, report));
  }
  // A WAL record that is replayed would bring its timestamp back.
  KVHOST_TRY(engine->flush());
  KVHOST_TRY(engine->close());
  KVHOST_TRY_ASSIGN(const auto lock, files.lock(lock_path(directory)));
  KVHOST_TRY(rewrite_manifest(files, directory, [wall_ms](VersionEdit& edit) {
    edit.log_time_ms = wall_ms;
    for (auto& [run, table] : edit.added_files) {
      table.created_at_ms = std::min(table.created_at_ms, wall_ms);
    }
  }));
  return report;
}

}  // namespace kvhost::engine
