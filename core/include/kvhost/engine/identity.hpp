// Which data a database holds, and which continuation of that data it is. The MANIFEST records the
// identity, so every checkpoint, state transfer and backup carries it.
//
// An empty database takes its cluster's identity when it applies its first batch, and a member
// takes the identity of each checkpoint that it installs. Rely on a member's identity only after
// it has joined its cluster, for example after a read barrier.
//
// Threads:   any.
// Errors:    stored_identity(): INVALID_ARGUMENT (the directory is not a database), CORRUPTION,
//            FORMAT_UNSUPPORTED, IO_ERROR.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "kvhost/result.hpp"

namespace kvhost::engine {

class FileSystem;

struct DatabaseIdentity {
  // A restore keeps the id, and an empty start makes a new one. 0 means that there is no identity.
  uint64_t id = 0;
  // The database was last opened by a release without ids before it got this one.
  bool predates_ids = false;
  // Oldest first; the last is the current one. None is 0. A new incarnation begins wherever the
  // sequence numbers jump ahead after a possible loss.
  std::vector<uint64_t> incarnations;
  // The records of earlier incarnations have lower sequence numbers, and those of the current one
  // have this number or higher ones. It is 0 for the first incarnation.
  uint64_t first_sequence = 0;

  // The current incarnation, or 0 if there is no identity.
  uint64_t incarnation() const { return incarnations.empty() ? 0 : incarnations.back(); }

  friend bool operator==(const DatabaseIdentity&, const DatabaseIdentity&) = default;
};

// Reads the identity of a stopped database, a checkpoint or a backup. The id is 0 if a release
// without ids wrote the directory. For a node's data directory, pass active_state_directory().
Result<DatabaseIdentity> stored_identity(FileSystem& files, const std::string& directory);

// Formats an id or an incarnation as 16 hexadecimal digits.
std::string identity_text(uint64_t number);

}  // namespace kvhost::engine
