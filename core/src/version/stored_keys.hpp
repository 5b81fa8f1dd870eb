// Finds the keys of a database's files from their headers, without using any key.
//
// Threads:   any. A file that disappears meanwhile is left out.
// Errors:    IO_ERROR, and ENCRYPTION_KEY_MISSING from the checks.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "kvhost/engine/encryption.hpp"
#include "version/version.hpp"
#include "version/version_edit.hpp"

namespace kvhost::engine {

// Like stored_key_usage(), but the tables of `live` count as the MANIFEST describes them.
Result<KeyUsage> key_usage_of(FileSystem& files, const std::string& directory, const Version& live);

// Checks the keys of all files that an engine with this tree and state will read.
Status check_keys_to_open(FileSystem& files, const std::string& directory, const Version& version,
                          const VersionState& state);

// Checks the key of every MANIFEST, WAL segment and table, whether or not anything refers to it.
// Returns the key of the newest WAL segment, or else of the newest table.
Result<KeyId> check_all_keys(FileSystem& files, const std::string& directory);

}  // namespace kvhost::engine
