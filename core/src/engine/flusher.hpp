// Turns the immutable memtables into tables, oldest first, one at a time. A flush is one edit of
// the MANIFEST: the table, where the log goes on, log time and the replication position, all or
// nothing. Tables that a range delete of the memtable hides wholly leave with the same edit.
//
// Threads:   run() is the flush thread's; flush_oldest() any, one at a time.
// Lifetime:  borrows what it is made of.
// Errors:    reported to the background errors; NO_SPACE is tried again by run().
#pragma once

#include <atomic>
#include <functional>
#include <memory>

#include "base/mutex.hpp"
#include "engine/background_errors.hpp"
#include "engine/memtable_set.hpp"
#include "engine/snapshot_list.hpp"
#include "engine/statistics_counters.hpp"
#include "engine/wal.hpp"
#include "kvhost/engine/clock.hpp"
#include "sstable/table_options.hpp"
#include "version/version_set.hpp"

namespace kvhost::engine {

class DiskHistory;

class Flusher {
 public:
  struct Dependencies {
    FileSystem& files;
    VersionSet& versions;
    MemtableSet& memtables;
    SnapshotList& snapshots;
    BackgroundErrors& errors;
    StatisticsCounters& counters;
    Clock& clock;
    Logger& logger;
    DiskHistory* history;  // may be null
  };

  Flusher(const Dependencies& dependencies, TableOptions table)
      : with_(dependencies), table_(std::move(table)) {}

  // The log whose segments are given up after flushes; null while there is none.
  void set_wal(Wal* wal) { wal_ = wal; }
  // Called after every flush, under no lock.
  void on_flushed(std::function<void(const MemtableUnit&)> callback) {
    on_flushed_ = std::move(callback);
  }

  // Flushes the oldest immutable memtable, if there is one.
  Status flush_oldest();
  // Flushes whatever becomes immutable until stop(); waits while a hard error is in force.
  void run();
  void stop();
  // Of the tables, and about of the records of the active memtable of `now`, that range deletes in
  // it would make leave with its flush.
  uint64_t hidden_bytes(const SuperVersion& now) const;
  // True while the last try of run() has failed.
  bool is_failing() const { return is_failing_.load(std::memory_order_acquire); }
  // How fast memtables are flushed, bytes of their memory a second. A guess until one was.
  uint64_t bytes_per_s() const { return bytes_per_s_.load(std::memory_order_relaxed); }
  bool is_busy() const { return is_busy_.load(std::memory_order_acquire); }

 private:
  Status flush(const MemtableUnit& unit);
  void note_speed(const MemtableUnit& unit, uint64_t took_ns);
  Result<FileMetadata> write_table(const MemtableUnit& unit, uint64_t number);

  const Dependencies with_;
  const TableOptions table_;
  Wal* wal_ = nullptr;
  std::function<void(const MemtableUnit&)> on_flushed_;
  Mutex flush_mutex_;
  std::atomic<uint64_t> bytes_per_s_{uint64_t{128} << 20};
  std::atomic<bool> is_stopping_{false};
  std::atomic<bool> is_failing_{false};
  std::atomic<bool> is_busy_{false};
};

}  // namespace kvhost::engine
