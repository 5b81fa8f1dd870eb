#include "kvhost/datadir/checkpoint_start.hpp"

#include <algorithm>

#include "kvhost/assert.hpp"
#include "kvhost/datadir/strategy_record.hpp"
#include "support/backup_paths.hpp"

namespace kvhost::host {

bool is_unused_copy(engine::FileSystem& files, const std::string& data_dir) {
  const auto has = [&](const char* name) { return files.exists(data_dir + name).value_or(true); };
  if (!has("/CURRENT") || has("/STRATEGY") || has("/STATE")) return false;
  return std::ranges::none_of(files.list(data_dir + "/wal").value_or(std::vector<std::string>()),
                              [](const std::string& name) { return name.ends_with(".log"); });
}

Status leave_checkpoint(engine::FileSystem& files, const std::string& data_dir,
                        bool was_unused_copy, engine::Engine& engine, engine::Logger& log) {
  const std::string mark = data_dir + "/" + support::kCheckpointMark;
  const uint64_t last = engine.last_sequence();
  KVHOST_TRY_ASSIGN(const bool is_marked, files.exists(mark));
  if (!is_marked) {
    if (!was_unused_copy || last == 0 || last < engine.identity().first_sequence) return {};
    KVHOST_TRY(replace_file(files, data_dir, support::kCheckpointMark, ""));
  }
  KVHOST_TRY(engine.advance_sequence());
  KVHOST_ASSERT(engine.last_sequence() > last, "the versions of a checkpoint did not jump");
  log.log(engine::LogLevel::kWarning,
          data_dir + " is a checkpoint, so the versions jump from " + std::to_string(last) +
              " to " + std::to_string(engine.last_sequence()) + ", as after a restore");
  KVHOST_TRY(files.remove(mark));
  return files.sync_directory(data_dir);
}

}  // namespace kvhost::host
