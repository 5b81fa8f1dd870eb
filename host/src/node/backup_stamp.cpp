#include "node/backup_stamp.hpp"

#include <sys/stat.h>

#include <filesystem>
#include <fstream>

#include "support/backup_paths.hpp"

namespace kvhost::host {

uint64_t last_backup_ms(const std::string& backup_dir) {
  struct stat facts {};
  if (::stat((backup_dir + "/" + support::kBackupStamp).c_str(), &facts) != 0) return 0;
  return static_cast<uint64_t>(facts.st_mtim.tv_sec * 1000 + facts.st_mtim.tv_nsec / 1'000'000);
}

Status stamp_backup(const std::string& backup_dir) {
  if (backup_dir.empty()) return {StatusCode::NOT_SUPPORTED, "this node has no [node] backup_dir"};
  std::error_code failure;
  std::filesystem::create_directories(backup_dir, failure);
  const std::string path = backup_dir + "/" + support::kBackupStamp;
  if (std::ofstream(path, std::ios::trunc)) return {};
  return {StatusCode::IO_ERROR, "cannot write " + path};
}

}  // namespace kvhost::host
