// Settings of one engine: values only. What it works with (disk, clock, words) is Environment.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>

#include "kvhost/compaction.hpp"
#include "kvhost/engine/clock.hpp"
#include "kvhost/engine/file_system.hpp"
#include "kvhost/engine/logger.hpp"

namespace kvhost::engine {

class ChangeHistory;

enum class WalSync : uint8_t {
  kAlways,    // acknowledged = durable: the group's fdatasync has returned
  kInterval,  // acknowledged = in the kernel; durable at most wal_sync_interval later
  kNever,     // acknowledged = in the kernel; durable when the kernel likes
  kOff,       // no log at all: whoever calls apply() keeps one
};

struct Options {
  // One budget for memtables, block cache, filters and fences, bytes.
  uint64_t memory = uint64_t{1} << 30;
  uint64_t memtable_size = uint64_t{64} << 20;
  // Memtables waiting for their flush before writes are slowed, then held back.
  uint32_t max_immutable_memtables = 3;

  WalSync wal_sync = WalSync::kAlways;
  std::chrono::milliseconds wal_sync_interval{10};
  uint64_t wal_segment_size = uint64_t{64} << 20;

  // Of the sdk: the tables name codecs by a type of their own.
  ::kvhost::Codec compression = ::kvhost::Codec::kLz4;
  uint32_t block_size = 4096;
  uint32_t bits_per_key = 10;
  uint64_t target_file_size = uint64_t{64} << 20;

  uint64_t max_key_size = uint64_t{64} << 10;
  uint64_t max_value_size = uint64_t{64} << 20;
  uint64_t max_batch_size = uint64_t{256} << 20;

  // The threads that compact. Each runs a job, and idle ones share a large merge. 0 runs one job at
  // a time, in up to two threads.
  uint32_t compaction_workers = 0;
  // The longest that a policy may think before its answer is ignored.
  std::chrono::milliseconds plan_timeout{5000};
  // Compaction debt at which writes begin to slow, and at which they are slowest, bytes.
  uint64_t slowdown_debt = uint64_t{8} << 30;
  uint64_t stall_debt = uint64_t{64} << 30;
  // The owner of the data allows policies to drop live data (FIFO by size).
  bool allow_lossy_drop = false;
  // With WalSync::kOff: whether log time starts at the wall clock when the engine opens. If not,
  // the owner accounts for the downtime with Engine::advance_time().
  bool starts_at_wall_clock = true;

  // The disk space that the engine sets aside when the disk is getting full; 0: one memtable.
  uint64_t reserve_bytes = 0;
  // Nonzero: when less than this is free beside the reserve, the engine releases the reserve and
  // reports NO_SPACE from background_error(), but goes on executing writes. The owner then has to
  // refuse those that add data. 0: the engine refuses all writes until its reserve fits again.
  uint64_t min_free_bytes = 0;
  // The version of new SSTables, 1 or 2. Releases before 0.3.0 read only 1.
  uint32_t table_format = 2;

  // How long the engine keeps its changes in files, and the values that they replaced in the
  // tables. 0 keeps neither, and deletes the files of an earlier run.
  std::chrono::milliseconds history_retention{0};
  // The engine trims the history early when its files exceed this size.
  uint64_t history_max_bytes = uint64_t{4} << 30;

  // The most SSTables that keep a file descriptor. 0: a quarter of the process's limit.
  uint32_t max_open_tables = 0;
};

// References and components. The pointed-to objects outlive the engine.
struct Environment {
  FileSystem* file_system = nullptr;  // null: posix_file_system()
  Clock* clock = nullptr;             // null: system_clock()
  Logger* logger = nullptr;           // null: null_logger()
  // Decides on compactions; null: the built-in leveled decision of kvhost/policy/leveled.hpp.
  std::shared_ptr<CompactionPolicy> policy;
  std::string policy_name = "built-in";
  // Receives every committed change, and counts against Options::memory. It may be null.
  ChangeHistory* history = nullptr;
  // If set, any thread may call it for the newest version that a new SSTable may have.
  std::function<uint32_t()> table_format_limit{};
};

}  // namespace kvhost::engine
