// Limits the log that a replication strategy keeps for lagging followers. No delete shortens that
// log, so on a small disk it could keep the disk full for good.
//
// Threads:   any.
// Errors:    none. A disk of unknown size sets no limit.
#pragma once

#include <algorithm>
#include <cstdint>
#include <filesystem>
#include <system_error>

namespace kvhost {

// Returns `bytes`, but at most a sixteenth of the disk of `data_dir`, which need not exist yet.
inline uint64_t retention_for_disk(uint64_t bytes, std::filesystem::path data_dir) {
  for (; data_dir.has_relative_path(); data_dir = data_dir.parent_path()) {
    std::error_code failure;
    const uint64_t capacity = std::filesystem::space(data_dir, failure).capacity;
    if (!failure && capacity != 0) return std::min(bytes, capacity / 16);
  }
  return bytes;
}

}  // namespace kvhost
