// The checkpoints from which backups are being copied. They lie in the data directory, so they
// consist of hard links. A session has at most one, which is removed when the session ends.
//
// Threads:   any.
// Lifetime:  a checkpoint is removed when the last reference to its BackupSource goes.
#pragma once

#include <atomic>
#include <cstdint>
#include <map>
#include <memory>
#include <mutex>
#include <set>
#include <string>
#include <utility>

#include "runtime/executor_service.hpp"

namespace kvhost::host {

struct BackupSource {
  explicit BackupSource(std::string path) : directory(std::move(path)) {}
  BackupSource(const BackupSource&) = delete;
  BackupSource& operator=(const BackupSource&) = delete;
  ~BackupSource();

  const std::string directory;
  std::set<std::string> files;  // the names that the session may read
};

class BackupSources {
 public:
  using Ref = std::shared_ptr<const BackupSource>;

  BackupSources(std::string data_dir, ExecutorService& executor)
      : data_dir_(std::move(data_dir)), executor_(executor) {}

  // Reserves a directory, which the caller then creates.
  std::shared_ptr<BackupSource> make();
  // Gives `session` this source, or none. Returns the source that it had.
  Ref exchange(uint64_t session, Ref source);
  Ref find(uint64_t session) const;
  // Leaves the removal to the background lane.
  void close_session(uint64_t session);

 private:
  const std::string data_dir_;
  ExecutorService& executor_;
  std::atomic<uint64_t> made_{0};
  mutable std::mutex mutex_;
  std::map<uint64_t, Ref> sources_;
};

// Removes the checkpoints that an earlier process has left.
void remove_backup_sources(const std::string& data_dir);

}  // namespace kvhost::host
