// Keeps any number of immutable files readable with a bounded number of file descriptors. When the
// pool is full, it closes a file that has not been read lately, and opens it again at its next
// read. A read in flight keeps its descriptor, so each reading thread can add one to the bound.
//
// Threads:   any.
// Lifetime:  borrows the file system. The files keep the pool alive, and their paths must stay
//            valid while they live.
// Errors:    a read can also fail as FileSystem::open_for_reading() does. A file that has
//            disappeared is CORRUPTION.
#pragma once

#include <cstddef>
#include <list>
#include <memory>
#include <string>

#include "base/mutex.hpp"
#include "kvhost/engine/file_system.hpp"

namespace kvhost::engine {

class DescriptorPool : public std::enable_shared_from_this<DescriptorPool> {
 public:
  // A capacity of 0 stands for a quarter of the process's limit. Requires a shared_ptr as owner.
  DescriptorPool(FileSystem& files, std::size_t capacity);

  Result<std::unique_ptr<RandomAccessFile>> open(const std::string& path);
  std::size_t open_files() const KVHOST_EXCLUDES(mutex_);

 private:
  class File;
  using Handle = std::shared_ptr<const RandomAccessFile>;

  Result<Handle> reopen(const File& file) KVHOST_EXCLUDES(mutex_);
  // Closes files until at most `count` are open, and returns whether it has closed any.
  bool shrink_to(std::size_t count) KVHOST_EXCLUDES(mutex_);
  void forget(const File& file) KVHOST_EXCLUDES(mutex_);

  FileSystem& files_;
  const std::size_t capacity_;
  // It is taken before the mutex of a File.
  mutable Mutex mutex_;
  // The files that have a descriptor. The first is the next candidate for closing.
  std::list<const File*> open_ KVHOST_GUARDED_BY(mutex_);
};

}  // namespace kvhost::engine
