// Checks one table against its entry in the MANIFEST, and closes it again.
//
// Threads:   any.
// Errors:    CORRUPTION, FORMAT_UNSUPPORTED, and those of reading.
#pragma once

#include <string>

#include "kvhost/engine/file_system.hpp"
#include "version/file_metadata.hpp"

namespace kvhost::engine {

// Reads every byte of the table at `path`.
Status check_listed_table(FileSystem& files, const std::string& path, const FileMetadata& listed);

}  // namespace kvhost::engine
