// The empty file `newest-NNNNNN` in a log's directory, whose name records the newest segment. A
// segment names only its predecessor, so nothing else reveals that the last ones were deleted.
//
// Threads:   one at a time.
// Errors:    CORRUPTION from check_newest_segment(); otherwise those of the file system.
// Format:    docs/formats/wal.md
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "kvhost/engine/file_system.hpp"
#include "kvhost/result.hpp"

namespace kvhost::engine {

// Durably records `number`. Requires that the segment and its name are durable already, so that no
// crash leaves a marker without its segment.
Status record_newest_segment(FileSystem& files, const std::string& directory, uint64_t number);

// Fails if the marker among `names`, the entries of `directory`, is ahead of all segments. A log
// without a marker passes, because earlier releases and backups have none.
Status check_newest_segment(const std::string& directory, const std::vector<std::string>& names);

}  // namespace kvhost::engine
