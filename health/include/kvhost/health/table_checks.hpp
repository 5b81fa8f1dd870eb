// Notices the corrupt tables that any read of the database has met, and scrubs the rest.
//
// Threads:   look() and scrub() each on one thread; the rest on any.
// Lifetime:  borrows its parts. Destroy it after the engine is closed, which ends a scrub.
// Errors:    none; findings are logged.
#pragma once

#include <atomic>
#include <cstdint>
#include <string>
#include <thread>

#include "kvhost/engine/engine.hpp"
#include "kvhost/engine/file_system.hpp"
#include "kvhost/engine/logger.hpp"
#include "support/checked_mutex.hpp"

namespace kvhost::host {

class TableChecks {
 public:
  TableChecks(engine::FileSystem& files, std::string data_dir, engine::Engine& engine,
              engine::Logger& log)
      : files_(files), data_dir_(std::move(data_dir)), engine_(engine), log_(log) {}

  // May wait for the disk.
  void look();
  // Starts a scrub in the background, unless the last one still runs.
  void scrub();
  // A checkpoint has replaced the database.
  void installed();

  // The path of a corrupt table in the present database, or nothing.
  std::string corrupt_table() const;
  uint64_t rebuilds() const;

 private:
  engine::FileSystem& files_;
  const std::string data_dir_;
  engine::Engine& engine_;
  engine::Logger& log_;
  mutable support::CheckedMutex mutex_;
  std::string corrupt_table_ KVHOST_UNDER(mutex_);
  uint64_t installs_ KVHOST_UNDER(mutex_) = 0;
  uint64_t rebuilds_ KVHOST_UNDER(mutex_) = 0;
  std::atomic<bool> is_scrubbing_{false};
  std::jthread scrubber_;
};

}  // namespace kvhost::host
