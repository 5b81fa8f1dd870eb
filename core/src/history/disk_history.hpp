// The changes of one engine on disk. A thread appends them to files and trims the files.
//
// 1. Every batch above floor() is in the files or in the queue.
// 2. floor() only rises after resume().
// 3. The engine flushes a memtable only after wait_until_synced(), so the WAL or the replication
//    strategy can replay whatever the files lack after a crash.
// 4. A closed file holds only batches that are durable in the database or its cluster.
//
// Threads:   any, unless a method names one.
// Lifetime:  borrows its dependencies until stop().
// Errors:    COMPACTED for what is not in the files, which includes a file that cannot be read.
#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>
#include <functional>
#include <span>
#include <string>
#include <string_view>
#include <thread>

#include "history/history_directory.hpp"
#include "history/history_queue.hpp"
#include "kvhost/engine/change_history.hpp"
#include "kvhost/engine/clock.hpp"
#include "kvhost/engine/statistics.hpp"

namespace kvhost::engine {

struct HistorySettings {
  std::chrono::milliseconds retention{0};
  uint64_t max_bytes = 0;
  uint64_t queue_bytes = 0;
  // The history is trimmed while the disk has less free space than this.
  uint64_t low_space_bytes = 0;
  // How long writes and flushes wait for a history that makes no progress.
  std::chrono::milliseconds patience{10'000};
  KeyId key = kPlaintext;  // of new files, until set_key()
};

class DiskHistory {
 public:
  struct Dependencies {
    FileSystem& files;
    Clock& clock;
    Logger& logger;
    std::function<uint64_t()> log_time_ms;
    std::function<Status()> sync_log;
  };
  // A state of the database.
  struct State {
    DatabaseIdentity identity;
    uint64_t last_write = 0;
    uint64_t version = 0;  // above last_write after a jump
    uint64_t time_ms = 0;  // not before the last write
  };

  DiskHistory(const Dependencies& dependencies, const HistorySettings& settings, std::string path);
  ~DiskHistory() { stop(); }
  DiskHistory(const DiskHistory&) = delete;
  DiskHistory& operator=(const DiskHistory&) = delete;

  // Before the replay of the WAL. The tables are at `flushed`, and have every version from `floor`
  // on.
  Status start(const State& flushed, uint64_t floor);
  // During the replay: a batch that follows the write `previous`.
  void replay(std::string_view batch, uint64_t previous, uint64_t previous_ms);
  // After the replay: drops what the database has lost, and continues from `present`.
  Status resume(const State& present);
  // For the leader of the writes, after the versions have jumped or the identity has changed.
  void follow(const DatabaseIdentity& identity, uint64_t version);
  // For the leader of the writes. Later batches go to files with this key.
  Status set_key(KeyId key);
  // Closes the open file. Nothing may be appended afterwards.
  void stop();
  // Any thread. A new retention applies from the next round on.
  std::chrono::milliseconds retention() const { return retention_; }
  void set_retention(std::chrono::milliseconds retention) { retention_ = retention; }

  // For the leader of the writes, which appends each group before it becomes visible.
  HistoryQueue& queue() { return queue_; }
  void wait_until_synced();

  // The tables must keep this version and all later ones.
  uint64_t floor() const { return floor_.load(); }
  HistoryStatistics statistics() const;
  Result<ClosedHistory> closed_files(bool up_to_now);
  // The last version and the time of a batch.
  struct Point {
    uint64_t version = 0;
    uint64_t time_ms = 0;
  };
  // The last batch of the state at `moment`. Both calls ignore the batches above `visible`.
  Result<Point> resolve(Moment moment, uint64_t visible);
  Status read(uint64_t version, uint64_t visible, ChangeHistory::Page& page);

 private:
  void run();
  void write_queued() KVHOST_REQUIRES(mutex_);
  void close_when_due() KVHOST_REQUIRES(mutex_);
  void trim() KVHOST_REQUIRES(mutex_);
  void publish_state() KVHOST_REQUIRES(mutex_);
  // Passes the batches of `file`, which `reader` has opened at `moment`, to `take` until it refuses
  // one. Returns the last write before that batch. A file that cannot be read is discarded.
  Result<Point> scan(Result<HistoryReader>& reader, const HistoryFile& file, Moment moment,
                     const std::function<bool(std::string_view)>& take) KVHOST_EXCLUDES(mutex_);

  const Dependencies with_;
  const HistorySettings settings_;
  std::atomic<std::chrono::milliseconds> retention_{settings_.retention};
  HistoryQueue queue_;
  std::thread thread_;
  uint64_t replayed_ = 0;  // the last write that the history has, during the replay

  // It is held during I/O, so the write path and statistics() do not take it.
  Mutex mutex_;
  HistoryDirectory directory_ KVHOST_GUARDED_BY(mutex_);
  uint64_t open_since_ns_ KVHOST_GUARDED_BY(mutex_) = 0;  // the open file's first batch
  bool has_resumed_ KVHOST_GUARDED_BY(mutex_) = false;

  std::atomic<uint64_t> floor_{0};
  mutable Mutex statistics_mutex_;
  HistoryStatistics statistics_ KVHOST_GUARDED_BY(statistics_mutex_);
};

}  // namespace kvhost::engine
