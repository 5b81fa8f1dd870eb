// Compares a backup's records with the archived writes that lead to its version. A node whose data
// directory was rolled back uses versions again, so equal numbers do not prove equal states.
//
// Threads:   any.
// Errors:    CORRUPTION with the reason kDivergedArchive, and those of reading the backup.
#pragma once

#include <cstdint>
#include <string>

#include "kvhost/engine/archive.hpp"

namespace kvhost::engine {

// `directory` has the backup's files, and does not change. Returns the backup's log time.
Result<uint64_t> compare_with_history(FileSystem& files, const Archive& archive,
                                      const ArchivedBackup& backup, const std::string& directory);

}  // namespace kvhost::engine
