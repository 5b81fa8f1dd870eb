#include "admin/backup_sources.hpp"

#include <filesystem>

#include "request/store_settings.hpp"

namespace kvhost::host {

BackupSource::~BackupSource() {
  std::error_code ignored;  // the next start tries again
  std::filesystem::remove_all(directory, ignored);
}

std::shared_ptr<BackupSource> BackupSources::make() {
  return std::make_shared<BackupSource>(data_dir_ + "/" + kBackupCheckpoint + "-" +
                                        std::to_string(++made_));
}

BackupSources::Ref BackupSources::exchange(uint64_t session, Ref source) {
  const std::lock_guard lock(mutex_);
  const auto earlier = sources_.extract(session);
  if (source != nullptr) sources_.emplace(session, std::move(source));
  return earlier.empty() ? nullptr : earlier.mapped();
}

BackupSources::Ref BackupSources::find(uint64_t session) const {
  const std::lock_guard lock(mutex_);
  const auto found = sources_.find(session);
  return found == sources_.end() ? nullptr : found->second;
}

void BackupSources::close_session(uint64_t session) {
  Ref source = exchange(session, nullptr);
  if (source == nullptr) return;
  // If the lane refuses the task, the source is removed on this thread.
  static_cast<void>(
      executor_.post(KVH_LANE_BACKGROUND, [last = std::move(source)]() mutable { last.reset(); }));
}

void remove_backup_sources(const std::string& data_dir) {
  std::error_code ignored;
  for (const auto& entry : std::filesystem::directory_iterator(data_dir, ignored)) {
    // An unfinished checkpoint has a second dot in front.
    if (entry.path().filename().native().find(kBackupCheckpoint) <= 1) {
      std::filesystem::remove_all(entry.path(), ignored);
    }
  }
}

}  // namespace kvhost::host
