// Access to the disk space that the engines of this process keep in reserve. Writes through
// posix_file_system() draw on it by themselves, so this is for other writers in a data directory.
//
// Threads:   any that may wait for the disk.
#pragma once

#include <cstdint>
#include <string>

namespace kvhost::engine {

// Shrinks the reserve until `bytes` are free on the disk of `path`, unless it is too small for
// that. Returns the sum of the free space and the rest of the reserve.
uint64_t make_room(const std::string& path, uint64_t bytes);

// From now on, the writes of the calling thread fail on a full disk instead of using a reserve.
void deny_reserve_to_thread();

}  // namespace kvhost::engine
