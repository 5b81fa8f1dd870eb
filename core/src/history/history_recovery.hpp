// Brings the files in a history directory into line with the database after a restart.
//
// Threads:   one, before the engine accepts writes.
// Errors:    those of listing the directory or removing a file, FORMAT_UNSUPPORTED and
//            ENCRYPTION_KEY_MISSING. Any other file that cannot be read or rewritten is removed
//            instead, which leaves a gap.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "kvhost/engine/file_system.hpp"
#include "kvhost/engine/history_files.hpp"
#include "kvhost/engine/identity.hpp"

namespace kvhost::engine {

inline constexpr std::string_view kOpenHistoryName = "open.log";

// Closes the file that was open. Removes the files that begin below `floor` or belong to another
// database, and returns the others, oldest first.
Result<std::vector<HistoryFile>> recover_history(FileSystem& files, const std::string& directory,
                                                 const DatabaseIdentity& identity, uint64_t floor);

// Durably removes the batches above `last_write`, and the jumps beyond `version`, from the
// directory and from `closed`.
Status cut_history(FileSystem& files, const std::string& directory,
                   std::vector<HistoryFile>& closed, uint64_t last_write, uint64_t version);

}  // namespace kvhost::engine
