// Notices that a file or directory was removed or replaced while it is in use. Writes to the open
// files under such a path still succeed, but no restart will find them.
//
// Threads:   one at a time.
// Lifetime:  holds a descriptor, so that the inode number cannot be reused.
// Errors:    check() returns IO_ERROR.
#pragma once

#include <string>

#include "kvhost/status.hpp"

namespace kvhost::engine {

class PathWatch {
 public:
  // A path that does not exist yet is watched from the first check() that finds it.
  explicit PathWatch(std::string path);
  ~PathWatch();
  PathWatch(const PathWatch&) = delete;
  PathWatch& operator=(const PathWatch&) = delete;

  const std::string& path() const { return path_; }
  Status check();

 private:
  const std::string path_;
  int fd_;
};

}  // namespace kvhost::engine
