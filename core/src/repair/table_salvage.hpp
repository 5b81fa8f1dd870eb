// Copies every block of a corrupt SSTable whose checksum holds into a new SSTable. It needs neither
// the header, the footer, the filter nor the fences, as long as the file's identity is known.
//
// Threads:   one.
// Errors:    those of writing the new SSTable. What cannot be read is reported as lost.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "version/version_set.hpp"

namespace kvhost::engine {

struct SalvagedTable {
  // Empty if nothing could be saved.
  std::optional<FileMetadata> table;
  // One line for each key range that is lost. Empty if only the index or the filter was corrupt.
  std::vector<std::string> lost;
};

// `known` is the MANIFEST's description of the SSTable at `path`, or null. The new SSTable is
// written to the directory of `target`.
Result<SalvagedTable> salvage_table(FileSystem& files, const std::string& path,
                                    const FileMetadata* known, VersionSet& target);

}  // namespace kvhost::engine
