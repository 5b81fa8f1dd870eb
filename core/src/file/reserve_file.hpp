// A file on the operating system's file system that holds disk space for a data directory.
//
// Any program can take free space, so the file is never deleted to make room. It shrinks by what
// one write lacks, when that write has failed, and grows back when space is free. Releasing it only
// makes its size count in this process's FileSystem::free_bytes().
//
// Threads:   the methods on one; the functions on any.
// Errors:    NO_SPACE, and those of the file system.
#pragma once

#include <atomic>
#include <cerrno>
#include <chrono>
#include <cstdint>
#include <memory>
#include <string>

#include "kvhost/status.hpp"

namespace kvhost::engine {

class Lender;

class ReserveFile {
 public:
  struct Settings {
    std::string path;
    std::string scope;  // only the files below this directory get its space
    uint64_t bytes = 0;
    bool lends_while_claimed = false;
  };
  // It begins as released, so that a database can open on a full disk.
  explicit ReserveFile(Settings settings);
  ~ReserveFile();
  ReserveFile(const ReserveFile&) = delete;
  ReserveFile& operator=(const ReserveFile&) = delete;

  // Takes over the file of an earlier process, and claims it if it is whole. Returns whether it is.
  bool adopt();
  // Gives the file its whole size, which then does not count as free.
  Status claim();
  void release() { is_released_ = true; }
  // Takes back free space, except for `spared_bytes`. Call it regularly while it is released.
  void top_up(uint64_t spared_bytes);
  bool is_whole() const { return size() == settings_.bytes; }

 private:
  friend class Reserves;
  uint64_t size() const;
  Status grow_to(uint64_t bytes);

  const Settings settings_;
  std::shared_ptr<Lender> lender_;  // shared by the reserves of this scope
  std::atomic<bool> is_released_{true};
  bool must_write_ = false;  // fallocate allocates nothing here
  std::chrono::steady_clock::time_point next_commit_;
};

// The size of the released reserve that serves `path`.
uint64_t released_reserve_bytes(const std::string& path);

// Frees space for a call that has failed `failures` times, and returns whether to repeat it. It
// reads errno and preserves it.
bool lend_reserve(const std::string& path, uint64_t bytes, int failures);

// Makes a system call that adds about `bytes` to `path`, and repeats it after a signal or with
// space from the reserve. Never use it for a sync, whose failure has lost data.
template <typename Call>
auto with_reserve(const std::string& path, uint64_t bytes, const Call& call) {
  for (int failures = 0;;) {
    const auto result = call();
    if (result >= 0 || (errno != EINTR && !lend_reserve(path, bytes, ++failures))) return result;
  }
}

}  // namespace kvhost::engine
