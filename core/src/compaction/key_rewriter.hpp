// Picks the SSTables that must be rewritten in place because they do not have the write key. A
// policy may never touch an old table again, so the engine does this by itself.
//
// Threads:   any.
#pragma once

#include <cstdint>
#include <functional>
#include <vector>

#include "kvhost/compaction.hpp"
#include "version/version.hpp"

namespace kvhost::engine {

// Returns a few alternative jobs of one table each, among those that `is_available` accepts. The
// oldest tables come first, because the policy's merges soon replace the newest.
std::vector<Job> key_rewrites(const Version& version, KeyId write_key,
                              const std::function<bool(const FileMetadata&)>& is_available);

}  // namespace kvhost::engine
