// Reads the history of an archive as writes, which another engine can execute again.
//
// Threads:   any, for different archives.
// Errors:    those of archive.hpp, and of the callback.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>

#include "kvhost/engine/archive.hpp"
#include "kvhost/engine/write_batch.hpp"

namespace kvhost::engine {

// Finds the newest write to which a backup leads, and the way to it from the oldest such backup.
// Returns nothing if no write follows any backup without a gap. It reads no file.
std::optional<RecoveryPlan> plan_replay(const Archive& archive);

// Passes each batch of the plan to `take`, in order and with its time. The batches have no
// conditions, and their expiries are absolute. They include the side records, so the engine that
// executes them must not track any space.
Status read_archived_writes(
    FileSystem& files, const Archive& archive, const RecoveryPlan& plan,
    const std::function<Status(uint64_t time_ms, const WriteBatch& batch)>& take);

}  // namespace kvhost::engine
