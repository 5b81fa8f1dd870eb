// Makes and prunes the backups of one target, on a thread of its own, so that a stalled target does
// not hold up another.
//
// 1. Nothing is written or removed unless the node's data is current and the target has its marker.
// 2. Pruning also runs before a backup, so that a lower `keep` frees space on a full target.
// 3. Gaps in the history add at most one backup in each interval, because a lasting failure would
//    otherwise push out all older backups within minutes.
//
// Threads:   start() and stop() on the control thread; the others on any thread.
// Errors:    a failed backup is logged and counted, and also returned.
#pragma once

#include <atomic>
#include <chrono>
#include <memory>
#include <mutex>
#include <thread>

#include "target.hpp"
#include "target_state.hpp"
#include "verifier.hpp"

namespace kvhost::backup {

struct ScheduleSettings {
  std::chrono::milliseconds interval;
  std::size_t keep;
  BackupNames names;
  Log log;
  Series failures;
  Series last_success;
};

class Schedule {
 public:
  Schedule(ScheduleSettings settings, std::unique_ptr<NodeLink> link,
           std::unique_ptr<Target> target, TargetState state, VerifierSettings verification)
      : settings_(std::move(settings)),
        link_(std::move(link)),
        target_(std::move(target)),
        state_(std::move(state)),
        verifier_(std::move(verification), *link_, *target_, state_) {}
  Schedule(const Schedule&) = delete;
  Schedule& operator=(const Schedule&) = delete;
  ~Schedule() { Series(settings_.last_success).retire(); }

  Status start();
  void stop();
  NodeLink& link() { return *link_; }
  Verifier& verifier() { return verifier_; }
  const TargetState& state() const { return state_; }
  const ScheduleSettings& settings() const { return settings_; }
  const std::string& place() const { return target_->place(); }
  // Every backup with an earlier time in its name was finished before start(). It may be 0.
  uint64_t idle_at_ms() const { return idle_at_ms_; }

  Result<boost::json::object> back_up_now();
  // Makes a backup due if this node's newest one has a lower version.
  void require_backup(uint64_t version);
  // Whether the target had backups of another database at the last attempt.
  bool has_other_database() const { return has_other_database_; }
  Result<std::vector<std::string>> names() const { return target_->names(); }
  Result<KeysOfBackups> keys() const { return target_->keys(); }
  // Accepts the target as it is, gives it a marker, and takes over this node id's backups.
  Status accept_target();
  // Why the latest backup or its pruning failed, or an empty string.
  std::string problem() const;

 private:
  struct Survey;

  void follow_schedule();
  // Makes a backup if one is due, and returns the time until the next one.
  Result<std::chrono::milliseconds> back_up_if_due();
  Result<Survey> survey();
  Result<boost::json::object> back_up(Survey found);
  void prune(Survey& found);
  Status mark();
  Status counted(const Status& failure);
  void set_problem(std::string problem);

  const ScheduleSettings settings_;
  const std::unique_ptr<NodeLink> link_;
  const std::unique_ptr<Target> target_;
  const TargetState state_;
  Verifier verifier_;
  uint64_t idle_at_ms_ = 0;
  std::atomic<uint64_t> required_version_{0};
  std::chrono::steady_clock::time_point next_extra_backup_;  // used by the thread
  std::atomic<bool> has_other_database_{false};
  mutable std::mutex problem_mutex_;
  std::string problem_;
  std::thread thread_;
};

}  // namespace kvhost::backup
