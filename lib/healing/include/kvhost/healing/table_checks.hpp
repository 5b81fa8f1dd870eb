// Reads a table again after any read of it has failed, and marks it if it is corrupt.
//
// Wrong bytes prove corruption. A read error does so only when it has lasted for 10 s, as it does
// for a bad sector, or for a wrong checksum on btrfs and ZFS. A marked table is read again from
// time to time, and it loses the mark when that or a scrub succeeds.
//
// Threads:   step() on one, which may wait for the disk; the rest on any.
// Lifetime:  borrows its parts.
// Errors:    none; findings are logged.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>

#include "kvhost/detail/mutex.hpp"
#include "kvhost/engine/file_system.hpp"
#include "kvhost/engine/logger.hpp"
#include "kvhost/healing/backoff.hpp"
#include "kvhost/healing/monitored_node.hpp"

namespace kvhost::host {

class TableChecks {
 public:
  TableChecks(engine::FileSystem& files, std::string data_dir, MonitoredNode& node,
              engine::Logger& log)
      : files_(files), data_dir_(std::move(data_dir)), node_(node), log_(log) {}

  // Reads at most one table, and returns whether it did.
  bool step();
  // A checkpoint has replaced the database.
  void installed();

  // The path of a corrupt table in the present database, or nothing.
  std::string corrupt_table() const;
  uint64_t rebuilds() const;

 private:
  struct Suspect {
    std::optional<int64_t> fails_since_ms;
    int64_t read_ms = 0;
    std::string marked_path;  // empty unless it is marked
    uint64_t marked_after_scrub = 0;
    Backoff backoff{15'000, 600'000};
  };
  bool is_marked(const Suspect& suspect) const;
  std::string next_to_read() KVHOST_REQUIRES(mutex_);
  void conclude(const std::string& name, const std::string& path, const Status& read)
      KVHOST_REQUIRES(mutex_);

  engine::FileSystem& files_;
  const std::string data_dir_;
  MonitoredNode& node_;
  engine::Logger& log_;
  mutable detail::Mutex mutex_;
  std::map<std::string, Suspect> suspects_ KVHOST_GUARDED_BY(mutex_);  // by the name of the file
  uint64_t rebuilds_ KVHOST_GUARDED_BY(mutex_) = 0;
};

}  // namespace kvhost::host
