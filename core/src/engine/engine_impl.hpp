// The engine behind kvhost/engine/engine.hpp: owns the parts and their threads, and passes calls
// on.
//
// Parts by the life of a write: WriteQueue → GroupCommit (BatchResolver → Wal → memtable → publish)
// → MemtableSet → Flusher → VersionSet → CompactionDriver. By the life of a read: SuperVersions →
// ReadPath or DbIterator → TableCache.
//
// Threads:   any. Of its own: commit (asynchronous writes), flush, maintenance, log sync (interval
//            mode), log window (never mode), and those of the CompactionDriver.
#pragma once

#include <atomic>
#include <memory>
#include <optional>
#include <shared_mutex>
#include <string>
#include <thread>
#include <utility>

#include "cache/block_cache.hpp"
#include "cache/shared_memory.hpp"
#include "compaction/compaction_driver.hpp"
#include "engine/directory_watch.hpp"
#include "engine/engine_use.hpp"
#include "engine/flusher.hpp"
#include "engine/group_commit.hpp"
#include "engine/log_replay.hpp"
#include "engine/read_path.hpp"
#include "engine/scrubber.hpp"
#include "engine/space_reserve.hpp"
#include "engine/worker_thread.hpp"
#include "engine/write_controller.hpp"
#include "history/disk_history.hpp"
#include "kvhost/engine/engine.hpp"
#include "kvhost/engine/idle_wait.hpp"
#include "kvhost/engine/version_skip.hpp"

namespace kvhost::engine {

class EngineImpl final : public Engine,
                         public VersionSkipper,
                         public IdleWaiter,
                         public SharedMemory,
                         private CompactionHost {
 public:
  EngineImpl(Options options, Environment environment);
  ~EngineImpl() override;
  // Once, before anything else.
  Status start(const std::string& directory);

  Result<GetResult> get(const ReadOptions& options, uint32_t space, std::string_view key) override;
  Result<std::vector<GetResult>> multi_get(const ReadOptions& options,
                                           std::span<const KeyRef> keys) override;
  std::unique_ptr<Snapshot> snapshot() override;
  Result<std::unique_ptr<Iterator>> iterator(const ReadOptions& options,
                                             const Range& range) override;
  Result<KeyEstimate> estimate_keys(const Range& range) override;
  Result<KeyEstimate> estimate_bytes(const Range& range) override;
  Result<RangeUsage> estimate_usage(const Range& range, const GroupOfKey& group_of) override;
  Status set_history_retention(std::chrono::milliseconds retention) override;

  Result<WriteResult> write(const WriteOptions& options, const WriteBatch& batch) override;
  Prefetched prefetch(const WriteBatch& batch, bool memory_only) override;
  void start_writes() override { queue_.wake_commit_thread(); }
  void write_async(const WriteOptions& options, const WriteBatch& batch,
                   WriteCallback done) override;
  std::optional<Result<WriteResult>> try_write(const WriteBatch& batch) override;
  Result<std::vector<WriteResult>> apply(const ReplicationPosition& first,
                                         std::span<const OrderedBatch> batches) override;
  ReplicationPosition applied_position() override;
  ReplicationPosition durable_position() override;
  void on_durable(std::function<void(ReplicationPosition)> callback) override;

  uint64_t now_ms() override { return log_time_.now(); }
  void advance_time(uint64_t now_ms) override { log_time_.raise(now_ms); }
  uint64_t last_sequence() override { return visible_.load(std::memory_order_acquire); }
  Status advance_sequence() override { return jump(std::nullopt); }
  Status skip_to(uint64_t version) override { return jump(version); }
  DatabaseIdentity identity() override;

  Status flush() override;
  Status sync_wal() override;
  Status compact(const std::optional<Range>& range) override;
  Status wait_until_idle() override;
  Status wait_until_idle_unless(const std::function<bool()>& is_cancelled) override;
  void set_policy(std::shared_ptr<CompactionPolicy> policy, std::string name) override;
  Status checkpoint(const std::string& directory) override;
  Result<ScrubReport> scrub(const ScrubOptions& options) override;
  Status background_error() override { return errors_.any() ? errors_.cause() : space_->alarm(); }
  Status resume() override;
  Statistics statistics() override;
  TreeSnapshot tree() override;
  Status close() override;

  Result<std::unique_ptr<Snapshot>> snapshot_at(Moment moment) override;
  Result<std::unique_ptr<Snapshot>> snapshot_before(uint64_t version, uint64_t time_ms) override;
  Result<std::unique_ptr<Snapshot>> hold_floor() override;
  Result<std::unique_ptr<Snapshot>> keep_versions() override;
  uint64_t tracked_from(uint32_t space) override { return tracked_.from(space); }
  Result<KeyEstimate> estimate_keys_in(const Snapshot& state, const Range& range) override;
  Status read_history(uint64_t version, ChangeHistory::Page& page) override;
  Result<ClosedHistory> closed_history(bool up_to_now) override;
  HistoryStatistics history_statistics() override;

  Status set_key(KeyId key) override;
  EncryptionState encryption() override;
  Result<KeyUsage> key_usage() override;

  uint64_t shrink() override;
  void cede(uint64_t bytes) override { ceded_charge_.resize(bytes); }

 private:
  // What needs the directory holds this meanwhile; close() waits for it.
  EngineUse use() { return {use_mutex_, is_open_}; }
  static Status refuse_closed();
  bool has_log() const { return options_.wal_sync != WalSync::kOff; }
  bool may_lose_acknowledged() const {
    return options_.wal_sync == WalSync::kInterval || options_.wal_sync == WalSync::kNever;
  }

  // Opening, in this order (engine_open.cpp).
  Status recover();
  Status open_log(const ReplayedLog& replayed);
  Status shorten_log();
  Status note_durable_log();
  void build_write_path();
  void start_threads();
  CompactionSettings compaction_settings() const;
  TableOptions table_options() const;
  LogOptions log_options() const;

  // For the leader of the writes (engine_keys.cpp).
  Status begin_files_with(KeyId key);

  // The history on disk (engine_history.cpp).
  Status open_history();
  Status resume_history(const ReplayedLog& replayed);
  // Returns whether it has recorded a new floor in the MANIFEST.
  bool record_floor();
  void follow_floor();
  Status drop_hidden_tables(SequenceNumber oldest_reader);
  Result<std::unique_ptr<Snapshot>> pin_past(SequenceNumber sequence, uint64_t time_ms,
                                             Moment asked);
  Status load_tracking();
  // The time by which a read of `space` decides expiry, or 0 for the present.
  uint64_t expiry_time_ms(const ReadOptions& options, uint32_t space) const;
  // The time by which compactions may decide expiry, if they would otherwise use `now_ms`.
  uint64_t reclaim_time_ms(uint64_t now_ms);

  // Returns when the request has its outcome.
  void write_in_turn(WriteRequest& request);
  // Leading the writes (engine_write.cpp). The caller leads: serves one group and hands the lead
  // on. True when `mine` was in it.
  bool lead_writes(WriteRequest* mine);
  // The leader: a group can be carried out without waiting for anything.
  bool is_at_ease() const;
  // The leader, after a group: what the group has made due.
  void look_after_writes();
  // False: the leader's own request was refused meanwhile.
  bool make_room(WriteRequest* mine);
  bool may_switch_memtable(uint64_t active_bytes) const;
  // No other memtable can follow the active one before a flush has ended.
  bool is_on_last_memtable() const { return !may_switch_memtable(options_.memtable_size); }
  void switch_memtable();
  // The leader, after a strategy's batch.
  void bound_log(std::size_t batch_bytes);
  // Any thread: the same for a memtable that could not be switched then, as flushes were behind.
  void bound_log_late();
  WritePressure pressure() const;
  void run_commit_thread();
  Status check_write() const;
  Status check_apply(const ReplicationPosition& first);
  Status adopt_cluster_identity(const ReplicationPosition& position, const OrderedBatch& batch);

  // In the background (engine_background.cpp).
  void maintain();
  void flush_for_space();
  bool have_deletes_hidden_much(const SuperVersion& now);
  void check_directory();
  void note_for_next_life();
  void retry_after_soft_error();
  void note_flushed(const MemtableUnit& unit);
  Status flush_everything();
  // Without a target, it passes all numbers that may have been lost, and begins an incarnation.
  Status jump(std::optional<SequenceNumber> target);
  std::vector<SequenceNumber> live_snapshots() override;
  SequenceNumber history_floor() override { return snapshots_->floor(); }
  uint64_t durable_log_time_ms() override;
  uint64_t write_bytes_per_second() override;
  bool is_flush_urgent() override;
  bool is_disk_full() override { return background_error().code() == StatusCode::NO_SPACE; }
  void tree_changed() override;
  void compaction_failed(const Status& failure) override;
  Status finish_log();
  void add_memory(Statistics& into) const;
  void add_tree(Statistics& into) const;

  const Options options_;
  const Environment environment_;
  FileSystem& files_;
  Clock& clock_;
  Logger& logger_;

  MemoryBudget budget_;
  BlockCache cache_;
  BudgetCharge ceded_charge_{&budget_, MemoryCategory::kOther, 0};
  BudgetCharge history_charge_;
  BudgetCharge history_queue_charge_;
  BackgroundErrors errors_;
  StatisticsCounters counters_;
  LogTime log_time_;
  std::atomic<SequenceNumber> visible_{0};
  const std::shared_ptr<SnapshotList> snapshots_ = std::make_shared<SnapshotList>();
  TrackedSpaces tracked_;
  SuperVersions super_versions_;
  WriteQueue queue_;
  WriteController controller_;

  std::unique_ptr<VersionSet> versions_;
  std::unique_ptr<TableCache> tables_;
  std::unique_ptr<ReadPath> reads_;
  std::unique_ptr<MemtableSet> memtables_;
  std::unique_ptr<SequenceReserve> reserve_;
  std::unique_ptr<Flusher> flusher_;
  std::unique_ptr<Wal> wal_;
  // Null without a retention. It is stopped before the WAL closes.
  std::unique_ptr<DiskHistory> history_;
  std::unique_ptr<GroupCommit> commit_;
  std::unique_ptr<CompactionDriver> compaction_;
  std::unique_ptr<Scrubber> scrubber_;
  // The maintenance thread's.
  std::unique_ptr<SpaceReserve> space_;
  // Null on a file system other than the operating system's.
  std::unique_ptr<DirectoryWatch> watch_;

  std::thread commit_thread_;
  std::thread flush_thread_;
  std::unique_ptr<WorkerThread> log_window_;
  std::unique_ptr<WorkerThread> maintenance_;
  std::unique_ptr<WorkerThread> log_sync_;

  // The tree's share of the pressure on writes, as of its last change.
  std::atomic<uint64_t> level0_runs_{0};
  std::atomic<uint64_t> debt_bytes_{0};
  std::atomic<uint64_t> write_rate_{0};
  uint64_t last_written_ = 0;
  uint64_t last_maintained_ns_ = 0;
  LogPosition last_durable_;
  // The memtable's id and the count in it.
  using RangeDeletes = std::pair<uint64_t, uint64_t>;
  RangeDeletes last_range_deletes_;
  RangeDeletes judged_range_deletes_;
  // The oldest reader and the number of flushes at the last search for hidden tables.
  std::pair<SequenceNumber, uint64_t> searched_for_hidden_;
  // The same pair for point deletes, and when it last changed.
  RangeDeletes last_deletes_;
  uint64_t last_delete_ns_ = 0;

  // Batches of a strategy that went into the memtable with this id, bytes. The leader's.
  uint64_t applied_bytes_ = 0;
  uint64_t applied_bytes_of_ = 0;
  // Id of the memtable that bound_log_late() has to switch if it is still the active one; 0: none.
  std::atomic<uint64_t> overdue_memtable_{0};

  mutable Mutex position_mutex_;
  ReplicationPosition applied_ KVHOST_GUARDED_BY(position_mutex_);
  ReplicationPosition durable_ KVHOST_GUARDED_BY(position_mutex_);
  std::function<void(ReplicationPosition)> on_durable_ KVHOST_GUARDED_BY(position_mutex_);

  std::atomic<bool> is_log_open_{false};  // the history's thread may sync the WAL
  std::atomic<bool> is_open_{false};
  std::shared_mutex use_mutex_;
  Mutex close_mutex_;
  Mutex checkpoint_mutex_;

  Mutex former_keys_mutex_;
  std::set<KeyId> former_keys_ KVHOST_GUARDED_BY(former_keys_mutex_);  // write keys since the open
};

}  // namespace kvhost::engine
