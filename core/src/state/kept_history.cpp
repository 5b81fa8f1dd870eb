#include "kvhost/engine/kept_history.hpp"

#include <algorithm>
#include <chrono>

#include "version/file_names.hpp"

namespace kvhost::engine {

Result<bool> keep_stored_history(FileSystem& files, const std::string& directory,
                                 Options& options) {
  const std::string folder = history_path(directory);
  KVHOST_TRY_ASSIGN(const bool has_history, files.exists(folder));
  if (!has_history) return false;
  KVHOST_TRY_ASSIGN(const auto names, files.list(folder));
  const std::string prefix = folder + "/";
  uint64_t bytes = 0;
  for (const std::string& name : names) {
    // The directory is not locked yet, so a node that still runs may remove a file.
    if (const auto size = files.file_size(prefix + name)) bytes += *size;
  }
  options.history_retention = std::chrono::years(10);
  options.history_max_bytes = std::max(options.history_max_bytes, bytes);
  return true;
}

}  // namespace kvhost::engine
