// The files of a member that replaces itself: the marker DATA_DIR/REJOIN, and DATA_DIR/damaged.
//
// The marker is written once the leader has agreed. From then on, every start continues the work:
// it moves the old files aside, creates an empty database, and leaves the marker until the member
// has joined again. Nothing is deleted but the reserve of free space.
//
// Threads:   one.
// Errors:    LOCKED, CORRUPTION or FORMAT_UNSUPPORTED of the marker, and those of the file system.
//            INVALID_ARGUMENT for a marker that could not be read again.
// Format:    docs/formats/pulse.md
#pragma once

#include <optional>
#include <string>

#include "kvhost/engine/file_system.hpp"

namespace kvhost::host {

inline constexpr const char* kRejoinFile = "REJOIN";
inline constexpr const char* kDamagedDirectory = "damaged";
// The data directory of a node that cannot open its own, while it asks the leader.
inline constexpr const char* kScratchDirectory = "rejoin.tmp";

struct RejoinMarker {
  std::string strategy;
  uint64_t cluster = 0;  // 0: unknown
  bool is_learner = false;
  std::string address;
};

// Why the node must not give up the files in `data_dir`, or nothing.
std::string replacement_obstacle(engine::FileSystem& files, const std::string& data_dir,
                                 const std::string& strategy);

// The free space, and what a checkpoint that is being received already occupies.
Result<uint64_t> free_bytes_for_copy(engine::FileSystem& files, const std::string& data_dir);

Status begin_rejoin(engine::FileSystem& files, const std::string& data_dir,
                    const RejoinMarker& marker);
// Call it before the data is opened. Returns none if no replacement has begun.
Result<std::optional<RejoinMarker>> resume_rejoin(engine::FileSystem& files,
                                                  const std::string& data_dir);
Status end_rejoin(engine::FileSystem& files, const std::string& data_dir);

}  // namespace kvhost::host
