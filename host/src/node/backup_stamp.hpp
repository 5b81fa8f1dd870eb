// Remembers when a node was last backed up, as the modification time of the empty file
// BACKUP_DIR/.last-backup.
//
// Threads:   any. Both functions may wait for the disk.
#pragma once

#include <cstdint>
#include <string>

#include "kvhost/status.hpp"

namespace kvhost::host {

// Unix time, or 0 if no backup is known.
uint64_t last_backup_ms(const std::string& backup_dir);
Status stamp_backup(const std::string& backup_dir);

}  // namespace kvhost::host
