// A file system that ends a task which reads the whole database, at its next file. Such a task can
// take hours, and must not hold up a shutdown. It can still remove what it has written.
//
// Threads:   any; `is_interrupted` is called on the reading thread.
// Lifetime:  borrows the file system.
// Errors:    CANCELLED from open_for_reading() after the interruption.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "kvhost/engine/file_system.hpp"

namespace kvhost::host {

class InterruptibleFiles final : public engine::FileSystem {
 public:
  InterruptibleFiles(engine::FileSystem& files, std::function<bool()> is_interrupted)
      : files_(files), is_interrupted_(std::move(is_interrupted)) {}

  Result<std::unique_ptr<engine::RandomAccessFile>> open_for_reading(
      const std::string& path) override {
    if (is_interrupted_()) return Status(StatusCode::CANCELLED, "cancelled before reading " + path);
    return files_.open_for_reading(path);
  }

  Result<std::unique_ptr<engine::WritableFile>> create(const std::string& path) override {
    return files_.create(path);
  }
  Result<std::unique_ptr<engine::PositionedFile>> create_preallocated(const std::string& path,
                                                                      uint64_t size) override {
    return files_.create_preallocated(path, size);
  }
  Result<std::unique_ptr<engine::PositionedFile>> open_positioned(
      const std::string& path) override {
    return files_.open_positioned(path);
  }
  Result<bool> exists(const std::string& path) override { return files_.exists(path); }
  Result<bool> is_symbolic_link(const std::string& path) override {
    return files_.is_symbolic_link(path);
  }
  Result<uint64_t> file_size(const std::string& path) override { return files_.file_size(path); }
  Result<std::vector<std::string>> list(const std::string& directory) override {
    return files_.list(directory);
  }
  Status create_directories(const std::string& path) override {
    return files_.create_directories(path);
  }
  Status sync_directory(const std::string& path) override { return files_.sync_directory(path); }
  Status rename(const std::string& from, const std::string& to) override {
    return files_.rename(from, to);
  }
  Status link(const std::string& from, const std::string& to) override {
    return files_.link(from, to);
  }
  Status remove(const std::string& path) override { return files_.remove(path); }
  Status remove_directory(const std::string& path) override {
    return files_.remove_directory(path);
  }
  Status truncate(const std::string& path, uint64_t size) override {
    return files_.truncate(path, size);
  }
  Result<std::unique_ptr<engine::FileLock>> lock(const std::string& path) override {
    return files_.lock(path);
  }
  Result<uint64_t> free_bytes(const std::string& path) override { return files_.free_bytes(path); }

 private:
  engine::FileSystem& files_;
  const std::function<bool()> is_interrupted_;
};

}  // namespace kvhost::host
