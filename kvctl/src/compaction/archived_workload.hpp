// Turns the archive of the service backup into a workload. It copies the backup and the history,
// because the service may prune them during the comparison, and it only reads the archive.
//
// Threads:   one.
// Errors:    INVALID_ARGUMENT if no history follows a backup, NO_SPACE, and those of a restore.
#pragma once

#include <string>

#include "compaction/workloads.hpp"
#include "compaction/workspace.hpp"

namespace kvhost::kvctl {

struct ArchivedWorkload {
  Workload workload;
  std::string description;
  std::vector<std::string> notes;
};

// Follows the options --database, --shard and --incarnation, and takes at most `max_bytes` of
// writes.
Result<ArchivedWorkload> archived_workload(Invocation& call, Workspace& workspace,
                                           const std::string& archive_path, uint64_t max_bytes);

}  // namespace kvhost::kvctl
