#include "config/cgroup_limit.hpp"

#include <algorithm>
#include <filesystem>
#include <fstream>
#include <string>

namespace kvhost::host {
namespace {

// In a container only the root of the mount may exist, and it is then the container's own group.
uint64_t lowest_limit(const std::filesystem::path& mount, std::filesystem::path group,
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

}  // namespace

uint64_t cgroup_memory_limit() {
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

}  // namespace kvhost::host
