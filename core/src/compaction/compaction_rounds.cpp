// The deciding half of CompactionDriver: when the policy is asked, and what its answer is worth.
#include <algorithm>
#include <utility>

#include "base/assert.hpp"
#include "base/thread_name.hpp"
#include "compaction/compaction_driver_impl.hpp"
#include "compaction/key_rewriter.hpp"
#include "kvhost/size_text.hpp"

namespace kvhost::engine {
namespace {

// Free space for fewer flushes than this is told to the policy.
constexpr uint64_t kLowSpaceMemtables = 8;

// Refused because of the moment, not because of the job.
bool is_untimely(const Status& refusal) { return refusal.code() == StatusCode::CONFLICT; }

}  // namespace

void CompactionDriver::Impl::decide_loop() {
  set_thread_name("kvh-decide");
  MutexLock lock(mutex_);
  while (!closing_) {
    if (!may_decide()) {
      wait_for_reason();
      continue;
    }
    if (reclaim_space()) continue;
    if (manuals_.empty()) {
      lock.unlock();
      auto request = limit_range_tombstones(*dependencies_.versions.current());
      lock.lock();
      if (request != nullptr) manuals_.push_back(std::move(request));
    }
    if (!is_policy_next_) change_next_key();
    Round round = begin_round();
    lock.unlock();
    decide(round);
    lock.lock();
    if (round.admitted > 0) is_policy_next_ = false;
    if (!round.is_void) change_next_key();
    end_round(round);
  }
}

bool CompactionDriver::Impl::reclaim_space() {
  if (!active_.empty()) return false;
  mutex_.unlock();
  std::optional<Job> job = reclaimer_.plan([this] {
    const MutexLock lock(mutex_);
    return closing_;
  });
  const VersionPtr version = dependencies_.versions.current();
  mutex_.lock();
  if (!job || closing_ || !admit(*version, {}, Round(), *job)) return false;
  active_.front()->is_reclaiming = true;
  // The end of the job causes the next round.
  is_asked_ = false;
  changed_.notify_all();
  return true;
}

void CompactionDriver::Impl::change_next_key() {
  const auto has_free_worker = [this]() KVHOST_REQUIRES(mutex_) {
    return !closing_ && active_.size() < std::max(settings_.workers, 1U) &&
           std::ranges::none_of(active_, &ActiveJob::changes_key);
  };
  if (!has_free_worker() || !dependencies_.versions.encryption().was_ever_used()) return;
  mutex_.unlock();
  const TreeFacts seen = facts();
  const VersionPtr version = dependencies_.versions.current();
  const bool can_write = dependencies_.versions.status() && !dependencies_.host.is_disk_full();
  std::vector<Job> jobs =
      key_rewrites(*version, dependencies_.versions.write_key(), [&](const FileMetadata& table) {
        return can_write && !seen.busy.contains(table.number) &&
               table.bytes + settings_.min_free_bytes <= seen.free_bytes;
      });
  mutex_.lock();
  for (Job& job : jobs) {
    const std::vector<uint64_t> inputs = job.inputs;
    if (!has_free_worker() || !admit(*version, {}, Round(), job)) continue;
    for (const auto& active : active_) active->changes_key = active->job.inputs == inputs;
    is_policy_next_ = true;
    changed_.notify_all();
  }
}

bool CompactionDriver::Impl::may_decide() const {
  return is_asked_ && pauses_ == 0 && std::chrono::steady_clock::now() >= not_before_;
}

void CompactionDriver::Impl::wait_for_reason() {
  const Time now = std::chrono::steady_clock::now();
  if (now >= last_watch_ + settings_.watch_interval) return watch_files();
  Time wake =
      std::min(last_round_ + settings_.timer_interval, last_watch_ + settings_.watch_interval);
  if (is_asked_ && not_before_ > now) wake = std::min(wake, not_before_);
  if (wake > now) {
    changed_.wait_for(mutex_, wake - now);
    return;
  }
  if (pauses_ > 0) {
    changed_.wait(mutex_);
    return;
  }
  events_.emplace(TreeEventType::kTimer, 0);
  is_asked_ = true;
  // Should a failure hold the round back, the timer must not fire in a circle meanwhile.
  last_round_ = now;
}

void CompactionDriver::Impl::watch_files() {
  last_watch_ = std::chrono::steady_clock::now();
  mutex_.unlock();
  const std::vector<FileWatch::Event> seen = watch_.look(*dependencies_.versions.current());
  // What was put off while writes poured in is best done before the reads come.
  const bool has_burst_ended =
      dependencies_.host.write_bytes_per_second() < last_write_bytes_per_s_ / 2;
  mutex_.lock();
  events_.insert(seen.begin(), seen.end());
  if (has_burst_ended) events_.emplace(TreeEventType::kTimer, 0);
  if (!seen.empty() || has_burst_ended) is_asked_ = true;
}

// Range tombstones stay in memory while their table is open, and a merge drops them only when
// nothing older is left below them. No policy knows that cost.
std::shared_ptr<CompactionDriver::Impl::ManualRequest>
CompactionDriver::Impl::limit_range_tombstones(const Version& version) {
  const SequenceNumber oldest_reader = oldest_reader_of(dependencies_.host);
  uint64_t total = 0;
  const TableFile* largest = nullptr;
  version.for_each_file([&](const SortedRun&, const TableFilePtr& file) {
    const FileMetadata& table = file->metadata();
    const TableReader* const reader = file->reader_if_open();
    if (table.range_deletes == 0 || reader == nullptr || table.max_sequence > oldest_reader) return;
    total += reader->range_tombstones()->memory_bytes();
    if (largest == nullptr || table.range_deletes > largest->metadata().range_deletes) {
      largest = file.get();
    }
  });
  // A request that has failed is not repeated.
  if (total <= settings_.max_range_tombstone_bytes ||
      std::exchange(last_limited_table_, largest->number()) == largest->number()) {
    return nullptr;
  }
  log(LogLevel::kInfo, "range deletes take " + rounded_size_text(total) +
                           " of memory, so the keys of table " + std::to_string(largest->number()) +
                           " will be compacted");
  return std::make_shared<ManualRequest>(largest->range().smallest, largest->range().largest + '\0',
                                         version);
}

CompactionDriver::Impl::Round CompactionDriver::Impl::begin_round() {
  Round round;
  round.number = ++rounds_begun_;
  round.runner = runner_;
  round.policy_name = policy_name_;
  round.began_quiet = active_.empty();
  for (const auto& [type, file] : std::exchange(events_, {}))
    round.events.push_back({type, file, {}, {}});
  if (!manuals_.empty()) round.manual = manuals_.front();
  round.had_manual_job = std::ranges::any_of(active_, &ActiveJob::is_manual);
  is_asked_ = false;
  last_round_ = std::chrono::steady_clock::now();
  return round;
}

TreeFacts CompactionDriver::Impl::facts() const {
  TreeFacts facts;
  bool has_pause = false;
  {
    const MutexLock lock(mutex_);
    facts.max_workers = std::max(settings_.workers, 1u);
    facts.idle_workers =
        facts.max_workers - std::min(facts.max_workers, static_cast<uint32_t>(active_.size()));
    for (const auto& active : active_) {
      facts.busy.insert(active->job.inputs.begin(), active->job.inputs.end());
    }
    const Time now = std::chrono::steady_clock::now();
    for (const auto& [table, until] : excluded_) {
      if (until > now) facts.busy.insert(table);
    }
    facts.policy_name = policy_name_;
    // Who waits for a tree at rest asks for what a pause of the writes would bring.
    has_pause = idle_waiters_ > 0;
  }
  const VersionState state = dependencies_.versions.state();
  // Another policy's notes are of no use to this one.
  if (state.policy_name == facts.policy_name) facts.policy_state = state.policy_state;
  facts.now_ms = dependencies_.host.durable_log_time_ms();
  facts.snapshots = dependencies_.host.live_snapshots();
  // A policy sees the floor as a snapshot, so it does not plan merges that could free nothing.
  if (const SequenceNumber floor = dependencies_.host.history_floor(); floor != kMaxSequence) {
    const auto at = std::ranges::lower_bound(facts.snapshots, floor);
    if (at == facts.snapshots.end() || *at != floor) facts.snapshots.insert(at, floor);
  }
  facts.last_sequence = dependencies_.host.last_sequence();
  facts.memtable_bytes = settings_.memtable_bytes;
  facts.write_bytes_per_s = has_pause ? 0 : dependencies_.host.write_bytes_per_second();
  facts.free_bytes =
      dependencies_.files.free_bytes(dependencies_.versions.directory()).value_or(uint64_t{0});
  return facts;
}

void CompactionDriver::Impl::decide(Round& round) {
  // The busy files are read first: a job that ends in between leaves files that are busy no more.
  TreeFacts seen = facts();
  if (seen.free_bytes < kLowSpaceMemtables * settings_.memtable_bytes) {
    round.events.push_back({TreeEventType::kLowSpace, 0, {}, {}});
  }
  last_write_bytes_per_s_ = seen.write_bytes_per_s;
  VersionPtr version = dependencies_.versions.current();
  ExpirySamples::Estimates expiries = expiries_.estimate(*version, seen.now_ms);
  seen.expired_bytes = std::move(expiries.expired_bytes);
  round.has_all_expiries = expiries.is_complete;
  const auto tree = std::make_shared<const OwnedTree>(*version, std::move(seen));
  version.reset();
  if (round.manual != nullptr) serve_manual(round, tree->view());
  std::optional<PolicyAnswer> answer = ask(round, tree);
  if (!answer) {
    round.is_void = true;
    return;
  }
  note_pressure(answer->pressure, *tree);
  admit_all(round, std::move(answer->plan.jobs));
  judge_policy(round);
  step_in_where_nothing_happens(round, tree);
}

// While a job that the engine has taken over runs, the policy plans for the other workers as usual.
void CompactionDriver::Impl::serve_manual(Round& round, const TreeView& tree) {
  ManualCompaction& manual = round.manual->progress;
  manual.look(tree);
  round.is_manual = !manual.has_reached_goal() && !(manual.is_taken_over() && round.had_manual_job);
  if (!round.is_manual) return;
  round.events.push_back({TreeEventType::kManual, 0, manual.start(), manual.end()});
  if (!manual.is_taken_over()) return;
  round.runner.reset();
  round.policy_name = kBuiltInName;
}

std::optional<PolicyAnswer> CompactionDriver::Impl::ask(
    Round& round, const std::shared_ptr<const OwnedTree>& tree) {
  if (round.runner == nullptr) return ask_built_in(round, *tree);
  Result<PolicyAnswer> answer = round.runner->ask(tree, round.events, settings_.plan_timeout);
  if (answer) return std::move(*answer);
  if (is_over(round)) return std::nullopt;
  quarantine(round.runner, answer.error());
  round.runner.reset();
  round.policy_name = kBuiltInName;
  return ask_built_in(round, *tree);
}

// Another policy has come meanwhile, or the end.
bool CompactionDriver::Impl::is_over(const Round& round) const {
  const MutexLock lock(mutex_);
  return closing_ || runner_ != round.runner;
}

PolicyAnswer CompactionDriver::Impl::ask_built_in(const Round& round, const OwnedTree& tree) {
  std::vector<TreeEvent> events;
  for (const OwnedEvent& event : round.events) {
    events.push_back({event.type, event.file_id, event.start, event.end});
  }
  PolicyAnswer answer;
  if (round.is_manual && round.manual->progress.is_taken_over()) {
    answer.plan = round.manual->progress.plan(tree.view());
  } else if (Result<Plan> plan = built_in_.plan(tree.view(), events, Deadline::max())) {
    answer.plan = std::move(*plan);
  }
  answer.pressure = built_in_.pressure(tree.view());
  return answer;
}

void CompactionDriver::Impl::admit_all(Round& round, std::vector<Job> jobs) {
  std::stable_sort(jobs.begin(), jobs.end(),
                   [](const Job& a, const Job& b) { return a.priority > b.priority; });
  const VersionPtr version = dependencies_.versions.current();
  const AdmissionRules rules{dependencies_.host.durable_log_time_ms(), settings_.allow_lossy_drop};
  std::vector<JobReport> refusals;
  {
    const MutexLock lock(mutex_);
    for (Job& job : jobs) {
      // The policy is asked again as soon as a worker is free.
      if (active_.size() >= std::max(settings_.workers, 1u) || closing_) break;
      ++round.proposed;
      const Status admitted = admit(*version, rules, round, job);
      if (admitted.is_ok()) {
        ++round.admitted;
        continue;
      }
      // A policy cannot foresee which keys the engine's own job covers.
      const bool is_engines_fault =
          is_untimely(admitted) && std::ranges::any_of(active_, &ActiveJob::changes_key);
      if (!is_engines_fault) ++counters_.jobs_refused;
      if (!is_untimely(admitted)) ++round.refused;
      refusals.push_back({.type = job.type, .status = admitted});
    }
    changed_.notify_all();
  }
  for (JobReport& refusal : refusals) {
    log(LogLevel::kDebug,
        "rejected a job from policy \"" + round.policy_name + "\": " + refusal.status.to_string());
    if (round.runner != nullptr) round.runner->report(std::move(refusal));
  }
}

Status CompactionDriver::Impl::admit(const Version& version, const AdmissionRules& rules,
                                     const Round& round, Job& job) {
  KVHOST_TRY_ASSIGN(const JobPlacement placement, place_job(version, job, rules));
  std::vector<JobPlacement> running;
  for (const auto& active : active_) {
    Job rest = retarget(version, active->job);
    // A lossy drop takes its inputs out of the tree one by one.
    if (rest.type == JobType::kDropOldestLossy) {
      std::erase_if(rest.inputs, [&version](uint64_t number) {
        return version.find_file(number).run == Version::kNowhere;
      });
    }
    Result<JobPlacement> other = place_job(version, rest, rules);
    // Its result is being installed at this moment; what it leaves behind will be seen next time.
    if (!other) return {StatusCode::CONFLICT, "another job is being installed"};
    running.push_back(std::move(*other));
  }
  KVHOST_TRY(check_conflicts(placement, running));
  for (const JobPlacement& other : running) {
    KVHOST_INVARIANT(std::ranges::find_first_of(other.files, placement.files) == other.files.end(),
                     "two jobs have the same input");
  }
  auto active = std::make_shared<ActiveJob>();
  active->job = std::move(job);
  active->runner = round.runner;
  active->policy_name = round.policy_name;
  active->is_manual = round.is_manual;
  active->control =
      std::make_unique<JobControl>([&host = dependencies_.host] { return host.is_flush_urgent(); });
  const auto at = std::find_if(active_.begin(), active_.end(), [&active](const auto& other) {
    return other->job.priority < active->job.priority;
  });
  active_.insert(at, std::move(active));
  return {};
}

void CompactionDriver::Impl::step_in_where_nothing_happens(
    Round& round, const std::shared_ptr<const OwnedTree>& tree) {
  if (round.runner == nullptr || round.admitted > 0 || !round.began_quiet) return;
  const std::size_t level0_runs = dependencies_.versions.current()->level0_runs();
  if (level0_runs < settings_.level0_emergency_runs) return;
  log(LogLevel::kWarning, "level 0 has " + count_text(level0_runs, "run") + ", but policy \"" +
                              round.policy_name +
                              "\" planned no compaction; the built-in policy will plan this one");
  bool is_hopeless = false;
  {
    const MutexLock lock(mutex_);
    ++counters_.built_in_rounds;
    is_hopeless = ++rescues_ >= settings_.max_rescues;
  }
  if (is_hopeless) {
    quarantine(round.runner,
               {StatusCode::PLUGIN_ERROR,
                "it did not plan a needed compaction " + count_text(settings_.max_rescues, "time") +
                    " in a row, and level 0 has " + count_text(level0_runs, "run")});
  }
  Round own = round;
  own.runner.reset();
  own.policy_name = kBuiltInName;
  PolicyAnswer answer = ask_built_in(own, *tree);
  admit_all(own, std::move(answer.plan.jobs));
  round.admitted = own.admitted;
}

void CompactionDriver::Impl::judge_policy(const Round& round) {
  if (round.runner == nullptr || round.proposed == 0) return;
  bool is_hopeless = false;
  {
    const MutexLock lock(mutex_);
    if (round.admitted > 0) refused_plans_ = rescues_ = 0;
    if (round.admitted == 0 && round.refused > 0) {
      is_hopeless = ++refused_plans_ >= settings_.max_refused_plans;
    }
  }
  if (!is_hopeless) return;
  quarantine(round.runner,
             {StatusCode::PLUGIN_ERROR, "the last " + std::to_string(settings_.max_refused_plans) +
                                            " plans contained only invalid jobs"});
}

void CompactionDriver::Impl::quarantine(const std::shared_ptr<PolicyRunner>& runner,
                                        const Status& fault) {
  std::shared_ptr<PolicyRunner> dropped;
  {
    const MutexLock lock(mutex_);
    ++counters_.policy_faults;
    // Another policy may have come meanwhile.
    if (runner_ != runner) return;
    dropped = std::move(runner_);
    policy_name_ = kBuiltInName;
    refused_plans_ = rescues_ = 0;
    counters_.quarantined_policy = dropped->name();
    counters_.quarantine_reason = fault.message();
    is_asked_ = true;
    changed_.notify_all();
  }
  log(LogLevel::kError, "the policy \"" + dropped->name() +
                            "\" failed and is quarantined: " + fault.message() +
                            "; the built-in leveled policy takes over until another policy is set");
}

void CompactionDriver::Impl::end_round(const Round& round) {
  if (round.is_void) {
    is_asked_ = true;
    return;
  }
  if (!round.has_all_expiries) {
    is_asked_ = true;
  } else if (round.admitted == 0 && round.began_quiet && active_.empty()) {
    quiet_round_ = round.number;
  }
  if (round.admitted > 0 && round.runner == nullptr && policy_name_ != kBuiltInName) {
    ++counters_.built_in_rounds;
  }
  if (round.manual != nullptr) advance_manual(round);
  changed_.notify_all();
}

void CompactionDriver::Impl::advance_manual(const Round& round) {
  ManualRequest& manual = *round.manual;
  if (manual.is_done) return;
  switch (manual.progress.next({round.began_quiet, round.had_manual_job, round.admitted})) {
    case ManualCompaction::Next::kContinue:
      return;
    case ManualCompaction::Next::kTakeOver:
      log(LogLevel::kInfo, "the policy \"" + round.policy_name +
                               "\" did not finish a manual compaction; the engine finishes it");
      is_asked_ = true;
      return;
    case ManualCompaction::Next::kFail:
      manual.status = manual.progress.failure();
      log(LogLevel::kError, manual.status.message());
      break;
    case ManualCompaction::Next::kFinish:
      break;
  }
  manual.is_done = true;
  std::erase(manuals_, round.manual);
  if (!manuals_.empty()) is_asked_ = true;
}

void CompactionDriver::Impl::note_pressure(const Pressure& pressure, const OwnedTree& tree) {
  const TreeView& view = tree.view();
  // A hint: it never says more than that everything is to be written once more.
  uint64_t pending = std::min(pressure.pending_bytes, view.total_bytes);
  uint64_t level0_runs = 0;
  uint64_t level0_bytes = 0;
  for (const RunView& run : view.runs) {
    if (run.level != 0) break;
    ++level0_runs;
    level0_bytes += run.bytes;
  }
  // Nor less than what reads feel.
  if (level0_runs >= settings_.level0_emergency_runs) pending = std::max(pending, level0_bytes);
  pending_bytes_.store(pending, std::memory_order_relaxed);
}

}  // namespace kvhost::engine
