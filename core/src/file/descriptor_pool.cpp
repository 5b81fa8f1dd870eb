#include "file/descriptor_pool.hpp"

#include <sys/resource.h>

#include <algorithm>
#include <utility>

#include "file/fault_records.hpp"

namespace kvhost::engine {
namespace {

std::size_t quarter_of_descriptor_limit() {
  rlimit limit{1024, 1024};
  ::getrlimit(RLIMIT_NOFILE, &limit);
  return std::max<std::size_t>(limit.rlim_cur / 4, 1);
}

}  // namespace

class DescriptorPool::File final : public RandomAccessFile {
 public:
  File(std::shared_ptr<DescriptorPool> pool, std::string path)
      : pool_(std::move(pool)), path_(std::move(path)) {}
  ~File() override { pool_->forget(*this); }
  File(const File&) = delete;
  File& operator=(const File&) = delete;

  Result<std::size_t> read_at(uint64_t offset, std::span<char> out) const override {
    KVHOST_TRY_ASSIGN(const Handle file, acquire());
    return file->read_at(offset, out);
  }
  // Opening a file can wait for the disk.
  bool read_at_once(uint64_t offset, std::span<char> out) const override {
    const Handle file = if_open();
    return file != nullptr && file->read_at_once(offset, out);
  }
  Result<uint64_t> size() const override {
    KVHOST_TRY_ASSIGN(const Handle file, acquire());
    return file->size();
  }
  void will_need(uint64_t offset, uint64_t length) const override {
    if (const Handle file = if_open()) file->will_need(offset, length);
  }

 private:
  friend class DescriptorPool;

  Handle if_open() const {
    const MutexLock lock(mutex_);
    was_read_ = true;
    return handle_;
  }
  Result<Handle> acquire() const {
    if (Handle file = if_open()) return file;
    return pool_->reopen(*this);
  }

  const std::shared_ptr<DescriptorPool> pool_;
  const std::string path_;
  mutable Mutex mutex_;
  // It changes only while the pool's mutex is held too. If it is set, `place_` is in the pool's
  // list.
  mutable Handle handle_ KVHOST_GUARDED_BY(mutex_);
  mutable std::list<const File*>::iterator place_ KVHOST_GUARDED_BY(mutex_);
  mutable bool was_read_ KVHOST_GUARDED_BY(mutex_) = false;
};

DescriptorPool::DescriptorPool(FileSystem& files, std::size_t capacity)
    : files_(files), capacity_(capacity != 0 ? capacity : quarter_of_descriptor_limit()) {}

Result<std::unique_ptr<RandomAccessFile>> DescriptorPool::open(const std::string& path) {
  auto file = std::make_unique<File>(shared_from_this(), path);
  KVHOST_TRY(reopen(*file).status());
  return std::unique_ptr<RandomAccessFile>(std::move(file));
}

std::size_t DescriptorPool::open_files() const {
  const MutexLock lock(mutex_);
  return open_.size();
}

Result<DescriptorPool::Handle> DescriptorPool::reopen(const File& file) {
  auto opened = files_.open_for_reading(file.path_);
  // If something else has used up the process's descriptors, the files take turns with ours.
  while (opened.status().code() == StatusCode::OVERLOADED && shrink_to(open_files() / 2)) {
    opened = files_.open_for_reading(file.path_);
  }
  if (opened.status().code() == StatusCode::IO_ERROR && !files_.exists(file.path_).value_or(true)) {
    note_corrupt_table(file.path_);
    return Status(StatusCode::CORRUPTION, file.path_ + ": the file is missing")
        .with(KVH_DETAIL_PATH, file.path_);
  }
  if (!opened) return opened.error();
  Handle handle = std::move(*opened);
  {
    const MutexLock lock(mutex_);
    const MutexLock file_lock(file.mutex_);
    if (file.handle_ != nullptr) return file.handle_;
    file.place_ = open_.insert(open_.end(), &file);
    file.handle_ = handle;
  }
  shrink_to(capacity_);
  return handle;
}

bool DescriptorPool::shrink_to(std::size_t count) {
  for (bool has_closed = false;; has_closed = true) {
    Handle closing;  // outlives the lock, because closing a file can be slow
    const MutexLock lock(mutex_);
    if (open_.size() <= count) return has_closed;
    // Each file that was read gets a second chance.
    for (std::size_t chances = open_.size(); closing == nullptr; --chances) {
      const File& file = *open_.front();
      const MutexLock file_lock(file.mutex_);
      if (std::exchange(file.was_read_, false) && chances > 0) {
        open_.splice(open_.end(), open_, open_.begin());
      } else {
        closing = std::exchange(file.handle_, nullptr);
        open_.pop_front();
      }
    }
  }
}

void DescriptorPool::forget(const File& file) {
  const MutexLock lock(mutex_);
  const MutexLock file_lock(file.mutex_);
  if (file.handle_ != nullptr) open_.erase(file.place_);
}

}  // namespace kvhost::engine
