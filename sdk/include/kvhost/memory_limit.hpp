// How much memory this process may use.
//
// Threads:   any. The functions read small files in /proc and /sys.
#pragma once

#include <unistd.h>

#include <algorithm>
#include <cstdint>
#include <filesystem>
#include <fstream>
#include <string>

namespace kvhost {
namespace detail {

// In a container only the root of the mount may exist, and it is then the container's own group.
inline uint64_t lowest_limit(const std::filesystem::path& mount, std::filesystem::path group,
                             const char* file) {
  uint64_t lowest = UINT64_MAX;
  for (group = group.relative_path();; group = group.parent_path()) {
    // "max" is not a number.
    if (uint64_t limit = 0; std::ifstream(mount / group / file) >> limit) {
      lowest = std::min(lowest, limit);
    }
    if (group.empty()) return lowest;
  }
}

}  // namespace detail

// The lowest limit of the process's control group and its ancestors, in version 1 or 2, or
// UINT64_MAX if there is none.
inline uint64_t cgroup_memory_limit() {
  using detail::lowest_limit;
  uint64_t lowest = UINT64_MAX;
  std::ifstream groups("/proc/self/cgroup");
  // Each line is ID:CONTROLLERS:PATH.
  for (std::string id, controllers, path; std::getline(groups, id, ':') &&
                                          std::getline(groups, controllers, ':') &&
                                          std::getline(groups, path);) {
    if (controllers.empty()) {
      lowest = std::min({lowest, lowest_limit("/sys/fs/cgroup", path, "memory.max"),
                         lowest_limit("/sys/fs/cgroup", path, "memory.high")});
    } else if (controllers == "memory") {
      lowest =
          std::min(lowest, lowest_limit("/sys/fs/cgroup/memory", path, "memory.limit_in_bytes"));
    }
  }
  return lowest;
}

// The machine's memory, or the limit of the control group if that is lower.
inline uint64_t process_memory_limit() {
  const auto pages = static_cast<uint64_t>(::sysconf(_SC_PHYS_PAGES));
  return std::min(pages * static_cast<uint64_t>(::sysconf(_SC_PAGESIZE)), cgroup_memory_limit());
}

}  // namespace kvhost
