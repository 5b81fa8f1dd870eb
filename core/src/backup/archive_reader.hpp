// Reads the batches of archived history files, and checks them against their names and each other.
//
// Threads:   any.
// Errors:    those of the callback and of Archive::fetch. A corrupt or unreadable file is reported
//            in `damage` instead, because another member's file may replace it.
#pragma once

#include <cstdint>
#include <functional>
#include <span>
#include <string_view>
#include <vector>

#include "kvhost/engine/archive.hpp"

namespace kvhost::engine {

// Parts of the archive are intact, but have different writes with the same versions.
inline constexpr std::string_view kDivergedArchive = "diverged-archive";
// Returns CORRUPTION with that reason and with the way out.
Status diverged_archive(const std::string& problem);

// Fails if a node's newest scheduled backup of `incarnation` is behind one of its earlier ones.
Status check_backups_advance(const Archive& archive, uint64_t incarnation);

// Reads the first of `upcoming` until `take` returns false. The batches that `take` gets are
// intact, even if the file is corrupt further on.
Status read_archived_file(FileSystem& files, const Archive& archive,
                          std::span<const ArchivedFile> upcoming,
                          const std::function<Result<bool>(std::string_view batch)>& take,
                          std::vector<Damage>& damage);

// Passes each batch of the plan to `take`, once and in order. It fails with CORRUPTION if two files
// disagree, or if no intact file has a batch. `backup_ms` is not before the backup's last write.
Status read_planned_batches(FileSystem& files, const Archive& archive, const RecoveryPlan& plan,
                            uint64_t backup_ms,
                            const std::function<Status(std::string_view batch)>& take);

}  // namespace kvhost::engine
