// Changes to the MANIFEST of a database that is not open, for restore, repair and clock rewinds.
//
// Threads:   any. The caller makes sure that nothing else uses the directory.
// Errors:    CORRUPTION, IO_ERROR, NO_SPACE. After an error or a crash, the old MANIFEST or the new
//            one is current.
#pragma once

#include <cstdint>
#include <functional>
#include <string>

#include "format/record.hpp"
#include "kvhost/engine/file_system.hpp"
#include "version/version_edit.hpp"

namespace kvhost::engine {

// Replaces the MANIFEST. `change` gets the edit that describes the whole database, which
// always has an identity.
Status rewrite_manifest(FileSystem& files, const std::string& directory,
                        const std::function<void(VersionEdit&)>& change);

// Where numbering continues when writes after `last` may have been lost. The result grows with the
// wall clock, so restoring one backup twice does not reuse numbers either.
SequenceNumber sequence_after_loss(SequenceNumber last, uint64_t wall_ms);

// Makes the database continue there as a new incarnation. `last` includes the records of its WAL.
// A `jump` other than 0 is the number of versions to skip instead.
Status advance_stored_sequence(FileSystem& files, const std::string& directory, SequenceNumber last,
                               uint64_t wall_ms, uint64_t jump = 0);

}  // namespace kvhost::engine
