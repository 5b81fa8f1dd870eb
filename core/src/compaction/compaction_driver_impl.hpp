// The inside of CompactionDriver: one thread that decides, and workers that run jobs.
//
// Threads:   members are guarded by mutex_; nothing that may wait or call out happens under it.
// Reading:   compaction_driver.cpp (life and outside calls), compaction_rounds.cpp (deciding),
//            compaction_workers.cpp (running).
#pragma once

#include <atomic>
#include <chrono>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "base/mutex.hpp"
#include "compaction/compaction_driver.hpp"
#include "compaction/expiry_samples.hpp"
#include "compaction/file_watch.hpp"
#include "compaction/job_admission.hpp"
#include "compaction/job_control.hpp"
#include "compaction/job_executor.hpp"
#include "compaction/manual_compaction.hpp"
#include "compaction/policy_progress.hpp"
#include "compaction/policy_runner.hpp"
#include "compaction/space_reclaimer.hpp"
#include "kvhost/policy/leveled.hpp"

namespace kvhost::engine {

inline constexpr std::string_view kBuiltInName = "built-in";

class CompactionDriver::Impl {
 public:
  Impl(CompactionSettings settings, Dependencies dependencies,
       std::shared_ptr<CompactionPolicy> policy, std::string policy_name);

  void start();
  void close();
  void notify(TreeEventType type, uint64_t file_id);
  Status compact_range(std::string_view start, std::string_view end);
  void readmit_tables();
  Status wait_until_idle(const std::function<bool()>& is_cancelled);
  void pause();
  void resume();
  void set_policy(std::shared_ptr<CompactionPolicy> policy, std::string name);
  uint64_t pending_bytes() const { return pending_bytes_.load(std::memory_order_relaxed); }
  CompactionStatistics statistics() const;
  TreeSnapshot tree() const;

 private:
  using Time = std::chrono::steady_clock::time_point;

  // A job from its admission to its end.
  struct ActiveJob {
    Job job;
    // Who proposed it and hears of its end; null: the built-in decision.
    std::shared_ptr<PolicyRunner> runner;
    std::string policy_name;
    std::unique_ptr<JobControl> control;
    // Somebody asked for it by compact_range().
    bool is_manual = false;
    bool is_reclaiming = false;  // planned by SpaceReclaimer
    bool changes_key = false;    // planned by key_rewrites()
    bool is_running = false;
  };

  // A call of compact_range() that waits.
  struct ManualRequest {
    ManualRequest(std::string_view start, std::string_view end, const Version& version)
        : progress(std::string(start), std::string(end), version) {}

    ManualCompaction progress;  // used by the deciding thread alone
    bool is_done = false;
    Status status;
  };

  // One time of asking.
  struct Round {
    uint64_t number = 0;
    // Null: the built-in decision.
    std::shared_ptr<PolicyRunner> runner;
    std::string policy_name;
    std::vector<OwnedEvent> events;
    std::shared_ptr<ManualRequest> manual;
    // A job of a manual request was active when it began, and its own jobs are such.
    bool had_manual_job = false;
    bool is_manual = false;
    // No job was active when it began.
    bool began_quiet = false;
    // Another policy came while this one was asked: nobody has answered.
    bool is_void = false;
    // The policy has seen an estimate for every table with expired records.
    bool has_all_expiries = true;
    std::size_t proposed = 0;
    std::size_t admitted = 0;
    // Refused in a way that no other moment would have made good.
    std::size_t refused = 0;
  };

  // Deciding.
  void decide_loop();
  bool may_decide() const KVHOST_REQUIRES(mutex_);
  void wait_for_reason() KVHOST_REQUIRES(mutex_);
  // Opens the mutex meanwhile.
  void watch_files() KVHOST_REQUIRES(mutex_);
  // Returns a request that removes range tombstones, if they take too much memory.
  std::shared_ptr<ManualRequest> limit_range_tombstones(const Version& version);
  // Returns whether it has admitted a job. Releases the mutex meanwhile.
  bool reclaim_space() KVHOST_REQUIRES(mutex_);
  // Admits the rewrite of one table with an old key, if a worker is free and no such job runs.
  // Releases the mutex meanwhile.
  void change_next_key() KVHOST_REQUIRES(mutex_);
  Round begin_round() KVHOST_REQUIRES(mutex_);
  void decide(Round& round);
  static void serve_manual(Round& round, const TreeView& tree);
  std::optional<PolicyAnswer> ask(Round& round, const std::shared_ptr<const OwnedTree>& tree);
  bool is_over(const Round& round) const;
  PolicyAnswer ask_built_in(const Round& round, const OwnedTree& tree);
  void admit_all(Round& round, std::vector<Job> jobs);
  Status admit(const Version& version, const AdmissionRules& rules, const Round& round, Job& job)
      KVHOST_REQUIRES(mutex_);
  void step_in_where_nothing_happens(Round& round, const std::shared_ptr<const OwnedTree>& tree);
  void judge_policy(const Round& round);
  void quarantine(const std::shared_ptr<PolicyRunner>& runner, const Status& fault);
  void end_round(const Round& round) KVHOST_REQUIRES(mutex_);
  void advance_manual(const Round& round) KVHOST_REQUIRES(mutex_);
  void note_pressure(const Pressure& pressure, const OwnedTree& tree);
  TreeFacts facts() const;

  // Running.
  void work_loop();
  std::shared_ptr<ActiveJob> next_job() KVHOST_REQUIRES(mutex_);
  void run(ActiveJob& active, std::size_t threads);
  bool is_disk_tight() const;
  void finish(const ActiveJob& active, const Result<JobResult>& result,
              std::chrono::nanoseconds duration);
  void note_outcome(const Result<JobResult>& result) KVHOST_REQUIRES(mutex_);
  // True when the failure is that of an input, which is left out from now on.
  bool exclude_unreadable(const Job& job, const Status& failure);
  PolicyProgress::Shape shape_of(const Version& version) const {
    return {version.bytes(), version.runs().size(),
            version.level0_runs() >= settings_.level0_emergency_runs};
  }
  void judge_progress(const ActiveJob& active, const Result<JobResult>& result);
  // Waits for a change as one of waiters_.
  void wait(std::optional<std::chrono::milliseconds> timeout = {}) KVHOST_REQUIRES(mutex_);
  bool is_any_running() const KVHOST_REQUIRES(mutex_);
  void log(LogLevel level, const std::string& text) const {
    dependencies_.logger.log(level, "compaction: " + text);
  }

  const CompactionSettings settings_;
  const Dependencies dependencies_;
  JobExecutor executor_;
  // Used by the deciding thread alone.
  LeveledPolicy built_in_;
  SpaceReclaimer reclaimer_{{dependencies_.files, dependencies_.versions, dependencies_.tables,
                             dependencies_.clock, dependencies_.host}};
  FileWatch watch_;
  ExpirySamples expiries_{dependencies_.tables};
  uint64_t last_limited_table_ = 0;
  uint64_t last_write_bytes_per_s_ = 0;  // as the last round was told

  mutable Mutex mutex_;
  CondVar changed_;
  std::thread decider_;
  std::vector<std::thread> workers_;
  bool started_ KVHOST_GUARDED_BY(mutex_) = false;
  bool closing_ KVHOST_GUARDED_BY(mutex_) = false;
  // Threads inside wait_until_idle().
  std::size_t idle_waiters_ KVHOST_GUARDED_BY(mutex_) = 0;
  // Threads inside compact_range(), wait_until_idle() or pause().
  uint32_t waiters_ KVHOST_GUARDED_BY(mutex_) = 0;
  uint32_t pauses_ KVHOST_GUARDED_BY(mutex_) = 0;

  std::shared_ptr<PolicyRunner> runner_ KVHOST_GUARDED_BY(mutex_);
  // In place of a quarantined policy the built-in one decides; its name is kept for the log.
  std::string policy_name_ KVHOST_GUARDED_BY(mutex_);
  uint32_t refused_plans_ KVHOST_GUARDED_BY(mutex_) = 0;
  uint32_t rescues_ KVHOST_GUARDED_BY(mutex_) = 0;
  PolicyProgress progress_ KVHOST_GUARDED_BY(mutex_);

  // The policy's jobs and those that change a key take turns, so that neither kind starves.
  bool is_policy_next_ KVHOST_GUARDED_BY(mutex_) = true;
  bool is_asked_ KVHOST_GUARDED_BY(mutex_) = false;
  std::set<std::pair<TreeEventType, uint64_t>> events_ KVHOST_GUARDED_BY(mutex_);
  std::deque<std::shared_ptr<ManualRequest>> manuals_ KVHOST_GUARDED_BY(mutex_);
  uint64_t rounds_begun_ KVHOST_GUARDED_BY(mutex_) = 0;
  // The last round that found nothing to do while nothing was active.
  uint64_t quiet_round_ KVHOST_GUARDED_BY(mutex_) = 0;
  Time last_round_ KVHOST_GUARDED_BY(mutex_);
  Time last_watch_ KVHOST_GUARDED_BY(mutex_);
  // After failures no round begins earlier.
  Time not_before_ KVHOST_GUARDED_BY(mutex_);
  uint32_t failures_in_a_row_ KVHOST_GUARDED_BY(mutex_) = 0;
  // Tables that could not be read. Policies see them as busy and work around them.
  // Tables that no job may read, and until when.
  std::map<uint64_t, Time> excluded_ KVHOST_GUARDED_BY(mutex_);
  Status last_failure_ KVHOST_GUARDED_BY(mutex_);

  // By priority, those of the same in the order of admission.
  std::vector<std::shared_ptr<ActiveJob>> active_ KVHOST_GUARDED_BY(mutex_);
  CompactionStatistics counters_ KVHOST_GUARDED_BY(mutex_);
  std::atomic<uint64_t> pending_bytes_{0};
};

}  // namespace kvhost::engine
