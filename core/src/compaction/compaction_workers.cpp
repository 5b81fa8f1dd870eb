// The running half of CompactionDriver: workers take jobs by priority and report how they ended.
#include <sched.h>

#include <algorithm>
#include <utility>

#include "base/thread_name.hpp"
#include "compaction/compaction_driver_impl.hpp"
#include "kvhost/size_text.hpp"
#include "version/file_names.hpp"

namespace kvhost::engine {
namespace {

// After a failure the next round waits, longer each time.
constexpr std::chrono::milliseconds kFirstPause{50};
constexpr std::chrono::milliseconds kLongestPause{30'000};

// The tree moved on, or the engine closes: no failure.
bool is_harmless(StatusCode code) {
  return code == StatusCode::CANCELLED || code == StatusCode::CONFLICT ||
         code == StatusCode::INVALID_ARGUMENT;
}

// std::thread::hardware_concurrency() would also count the processors that this process may not
// use.
uint32_t default_threads() {
  cpu_set_t allowed;
  return ::sched_getaffinity(0, sizeof allowed, &allowed) == 0 && CPU_COUNT(&allowed) < 2 ? 1 : 2;
}

std::string summary(const Job& job, const JobResult& result) {
  const std::string reason = "; reason: " + (job.reason.empty() ? "none given" : job.reason);
  if (job.type == JobType::kMove) {
    return "level " + std::to_string(job.target_level) + " receives " +
           count_text(result.files_in, "table") + " without rewriting them" + reason;
  }
  const uint64_t lost = result.counts.dropped_lossy;
  return "level " + std::to_string(job.target_level) + ", " + count_text(result.files_in, "table") +
         " (" + rounded_size_text(result.bytes_read) + ") merged into " +
         count_text(result.files_out, "table") + " (" + rounded_size_text(result.bytes_written) +
         "); records: " + std::to_string(result.counts.entries_in) + " in, " +
         std::to_string(result.counts.entries_out) + " out, " +
         std::to_string(result.counts.dropped_shadowed) + " shadowed, " +
         std::to_string(result.counts.dropped_deleted) + " deleted, " +
         std::to_string(result.counts.dropped_expired) + " expired" +
         (lost == 0 ? "" : ", " + std::to_string(lost) + " dropped for space") + reason;
}

}  // namespace

void CompactionDriver::Impl::work_loop() {
  set_thread_name("kvh-compact");
  MutexLock lock(mutex_);
  while (!closing_) {
    const std::shared_ptr<ActiveJob> active = pauses_ == 0 ? next_job() : nullptr;
    if (active == nullptr) {
      changed_.wait(mutex_);
      continue;
    }
    active->is_running = true;
    // Idle workers leave their processors to the large merges at hand.
    const uint32_t processors = settings_.workers != 0 ? settings_.workers : default_threads();
    const std::size_t threads = std::max<std::size_t>(processors / active_.size(), 1);
    lock.unlock();
    run(*active, threads);
    lock.lock();
    std::erase(active_, active);
    events_.emplace(TreeEventType::kJobDone, 0);
    is_asked_ = true;
    changed_.notify_all();
    // The next decision is under way already.
    lock.unlock();
    dependencies_.versions.remove_obsolete_files();
    lock.lock();
  }
}

std::shared_ptr<CompactionDriver::Impl::ActiveJob> CompactionDriver::Impl::next_job() {
  const auto at = std::find_if(active_.begin(), active_.end(),
                               [](const auto& active) { return !active->is_running; });
  return at == active_.end() ? nullptr : *at;
}

bool CompactionDriver::Impl::is_any_running() const {
  return std::any_of(active_.begin(), active_.end(),
                     [](const auto& active) { return active->is_running; });
}

void CompactionDriver::Impl::run(ActiveJob& active, std::size_t threads) {
  const Time begin = std::chrono::steady_clock::now();
  const Result<JobResult> result =
      active.is_reclaiming ? executor_.reclaim(active.job, *active.control)
      : active.changes_key ? executor_.rewrite(active.job, *active.control)
                           : executor_.run(active.job, active.policy_name, *active.control, threads);
  if (result) dependencies_.host.tree_changed();
  // Removing takes up to a millisecond for each MiB, and nobody should wait for it but those who
  // need the space.
  if (is_disk_tight()) dependencies_.versions.remove_obsolete_files();
  finish(active, result, std::chrono::steady_clock::now() - begin);
}

// The whole tree could not be written once more.
bool CompactionDriver::Impl::is_disk_tight() const {
  const auto free = dependencies_.files.free_bytes(dependencies_.versions.directory());
  return !free || *free < dependencies_.versions.current()->bytes();
}

void CompactionDriver::Impl::finish(const ActiveJob& active, const Result<JobResult>& result,
                                    std::chrono::nanoseconds duration) {
  JobReport report;
  report.type = active.job.type;
  report.status = result.status();
  report.duration = duration;
  if (result) {
    report.bytes_read = result->bytes_read;
    report.bytes_written = result->bytes_written;
    report.entries_in = result->counts.entries_in;
    report.entries_out = result->counts.entries_out;
    log(LogLevel::kInfo, "done: " + summary(active.job, *result));
    if (!result->excess_loss) {
      log(LogLevel::kWarning,
          "the size cap dropped all keys of a table, also recent ones, because it could not "
          "rewrite the table: " +
              result->excess_loss.to_string());
    }
  } else if (is_harmless(result.error().code())) {
    log(LogLevel::kInfo, "abandoned: " + result.error().to_string());
  } else {
    log(LogLevel::kError, "failed: " + result.error().to_string());
    if (!exclude_unreadable(active.job, result.error())) {
      dependencies_.host.compaction_failed(result.error());
    }
  }
  if (active.runner != nullptr) active.runner->report(std::move(report));
  judge_progress(active, result);
  const MutexLock lock(mutex_);
  note_outcome(result);
}

// Otherwise every round would try the same merge again, and level 0 grow for as long as the damage
// lasts. Merges only read their inputs: an input that cannot be read says nothing against writes.
// What the disk refuses once it may read later; bytes that are wrong stay so.
bool CompactionDriver::Impl::exclude_unreadable(const Job& job, const Status& failure) {
  const bool is_damaged = failure.code() == StatusCode::CORRUPTION;
  if (!is_damaged && failure.code() != StatusCode::IO_ERROR) return false;
  const Time until =
      is_damaged ? Time::max() : std::chrono::steady_clock::now() + settings_.unreadable_pause;
  bool is_any = false;
  for (const uint64_t table : job.inputs) {
    const std::string path = table_path(dependencies_.versions.directory(), table);
    if (failure.detail(KVH_DETAIL_PATH) != path) continue;
    is_any = true;
    {
      const MutexLock lock(mutex_);
      excluded_[table] = until;
    }
    log(LogLevel::kWarning,
        path + (is_damaged ? " is corrupt and is excluded from compaction until a scrub is clean"
                           : " cannot be read and is temporarily excluded from compaction"));
  }
  return is_any;
}

void CompactionDriver::Impl::judge_progress(const ActiveJob& active,
                                            const Result<JobResult>& result) {
  const bool was_stopped = !result && result.error().code() == StatusCode::CANCELLED;
  if (!settings_.judges_progress || was_stopped) return;
  const uint64_t bytes_in = result ? result->bytes_read + result->bytes_dropped : 0;
  const uint64_t bytes_out = result ? result->bytes_written : 0;
  const VersionPtr version = dependencies_.versions.current();
  std::string figures;
  {
    const MutexLock lock(mutex_);
    if (runner_ == nullptr) return;
    // How soon expired records must leave the disk is the policy's choice, whatever that costs.
    const bool removes_expired =
        result && result->counts.dropped_expired + result->counts.rewritten_expired > 0;
    if (active.runner != runner_ || active.is_manual || removes_expired) {
      progress_.note_other(bytes_in, bytes_out);
      return;
    }
    progress_.pay(bytes_in, bytes_out);
    progress_.look(shape_of(*version));
    if (!progress_.is_overdrawn()) return;
    figures = rounded_size_text(progress_.written()) + " for " +
              rounded_size_text(progress_.arrived()) + " of new data, and the tree still has " +
              count_text(version->runs().size(), "run") + " totalling " +
              rounded_size_text(version->bytes());
  }
  quarantine(active.runner,
             {StatusCode::PLUGIN_ERROR,
              "the policy's compactions are not making progress: they wrote " + figures});
}

void CompactionDriver::Impl::note_outcome(const Result<JobResult>& result) {
  if (result) {
    failures_in_a_row_ = 0;
    ++counters_.jobs_done;
    counters_.bytes_read += result->bytes_read;
    counters_.bytes_written += result->bytes_written;
    counters_.dropped_shadowed += result->counts.dropped_shadowed;
    counters_.dropped_deleted += result->counts.dropped_deleted;
    counters_.dropped_expired += result->counts.dropped_expired;
    counters_.dropped_lossy += result->counts.dropped_lossy;
    counters_.rewritten_expired += result->counts.rewritten_expired;
    return;
  }
  if (is_harmless(result.error().code())) {
    if (result.error().code() != StatusCode::CANCELLED) ++counters_.jobs_refused;
    return;
  }
  ++counters_.jobs_failed;
  last_failure_ = result.error();
  const auto pause = kFirstPause * (1 << std::min(failures_in_a_row_++, 10u));
  not_before_ = std::chrono::steady_clock::now() + std::min(pause, kLongestPause);
  if (!manuals_.empty()) {
    manuals_.front()->status = result.error();
    manuals_.front()->is_done = true;
    manuals_.pop_front();
  }
}

}  // namespace kvhost::engine
