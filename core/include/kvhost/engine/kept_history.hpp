// Protects the history of a database from a program that does not know the intended retention. The
// default of Options::history_retention would delete it.
//
// Threads:   any, before the engine opens.
// Errors:    those of the file system.
#pragma once

#include <string>

#include "kvhost/engine/file_system.hpp"
#include "kvhost/engine/options.hpp"

namespace kvhost::engine {

// Returns whether `directory` has a history. If so, raises the limits in `options` to keep all of
// it.
Result<bool> keep_stored_history(FileSystem& files, const std::string& directory, Options& options);

}  // namespace kvhost::engine
