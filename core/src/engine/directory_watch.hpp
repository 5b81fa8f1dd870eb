// Checks that the directory of an open database is still the one that a restart would open.
//
// Threads:   check_directories() on any thread, check_segment() on one at a time.
// Errors:    those of PathWatch.
#pragma once

#include <array>
#include <optional>
#include <string>

#include "base/mutex.hpp"
#include "kvhost/engine/path_watch.hpp"
#include "log/log_format.hpp"
#include "log/log_writer.hpp"
#include "version/file_names.hpp"

namespace kvhost::engine {

class DirectoryWatch {
 public:
  explicit DirectoryWatch(const std::string& directory)
      : log_directory_(log_path(directory)),
        paths_{PathWatch(directory), PathWatch(lock_path(directory)),
               PathWatch(tables_path(directory)), PathWatch(log_directory_)} {}

  Status check_directories() {
    const MutexLock lock(mutex_);
    for (PathWatch& path : paths_) KVHOST_TRY(path.check());
    return Status::ok();
  }

  // Checks the segment that `log` appends to.
  Status check_segment(const LogWriter& log) {
    const uint64_t number = log.end_position().segment;
    const std::string path = log_directory_ + "/" + segment_file_name(number);
    if (!segment_ || segment_->path() != path) segment_.emplace(path);
    const Status found = segment_->check();
    // A segment that the log has left in the meantime may have been recycled.
    return log.end_position().segment == number ? found : Status::ok();
  }

 private:
  const std::string log_directory_;
  Mutex mutex_;
  std::array<PathWatch, 4> paths_ KVHOST_GUARDED_BY(mutex_);
  std::optional<PathWatch> segment_;
};

}  // namespace kvhost::engine
