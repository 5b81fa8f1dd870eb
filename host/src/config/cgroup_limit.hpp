// The memory limit that Linux control groups, version 1 or 2, put on this process.
//
// Threads:   any.
#pragma once

#include <cstdint>

namespace kvhost::host {

// The lowest limit of the process's group and its ancestors, in bytes; UINT64_MAX if there is none.
uint64_t cgroup_memory_limit();

}  // namespace kvhost::host
