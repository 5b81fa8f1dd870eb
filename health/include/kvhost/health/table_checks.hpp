// Notices the corrupt tables that any read of the database has met.
//
// Threads:   look() on one; the rest on any.
// Lifetime:  borrows its parts.
// Errors:    none; findings are logged.
#pragma once

#include <cstdint>
#include <string>

#include "kvhost/engine/file_system.hpp"
#include "kvhost/engine/logger.hpp"
#include "kvhost/health/monitored_node.hpp"
#include "support/checked_mutex.hpp"

namespace kvhost::host {

class TableChecks {
 public:
  TableChecks(engine::FileSystem& files, std::string data_dir, MonitoredNode& node,
              engine::Logger& log)
      : files_(files), data_dir_(std::move(data_dir)), node_(node), log_(log) {}

  // May wait for the disk.
  void look();
  // A checkpoint has replaced the database.
  void installed();

  // The path of a corrupt table in the present database, or nothing.
  std::string corrupt_table() const;
  uint64_t rebuilds() const;

 private:
  engine::FileSystem& files_;
  const std::string data_dir_;
  MonitoredNode& node_;
  engine::Logger& log_;
  mutable support::CheckedMutex mutex_;
  std::string corrupt_table_ KVHOST_UNDER(mutex_);
  uint64_t installs_ KVHOST_UNDER(mutex_) = 0;
  uint64_t rebuilds_ KVHOST_UNDER(mutex_) = 0;
};

}  // namespace kvhost::host
