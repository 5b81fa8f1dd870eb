// A trial advances in steps. During a step, the clock, the write rate and the history's floor stand
// still, and at most one memtable fills. Between steps, the engine comes to rest. No result
// therefore depends on the speed of a thread.
#include "compaction/trial.hpp"

#include <algorithm>
#include <deque>
#include <filesystem>

#include "compaction/scaled_policy.hpp"
#include "compaction/simulated_clock.hpp"
#include "kvhost/engine/engine.hpp"
#include "kvhost/size_text.hpp"

namespace kvhost::kvctl {
namespace {

constexpr uint64_t kStepsPerMemtable = 16;
constexpr uint64_t kLeastSteps = 2000;
constexpr uint64_t kSeriesSamples = 200;
constexpr uint64_t kThrottlingRuns = 20;

class FirstWarning final : public engine::Logger {
 public:
  void log(engine::LogLevel level, std::string_view text) override {
    const detail::MutexLock lock(mutex_);
    if (level >= engine::LogLevel::kWarning && text_.empty()) text_ = text;
  }
  std::string text() {
    const detail::MutexLock lock(mutex_);
    return text_;
  }

 private:
  detail::Mutex mutex_;
  std::string text_ KVHOST_GUARDED_BY(mutex_);
};

engine::Options scaled_options(const TrialSetting& setting) {
  engine::Options options = setting.options;
  options.memtable_size /= setting.scale;
  options.target_file_size /= setting.scale;
  options.wal_segment_size = std::max<uint64_t>(options.memtable_size >> 20, 1) << 20;
  options.wal_sync = engine::WalSync::kNever;
  options.compaction_workers = 1;
  options.history_retention = {};
  // An archive may come from a node with higher limits.
  options.max_key_size = uint64_t{1} << 20;
  options.max_value_size = uint64_t{512} << 20;
  options.max_batch_size = uint64_t{1022} << 20;
  return options;
}

// SSTables never change, so the trials share them.
void clone_database(const std::string& from, const std::string& to) {
  namespace fs = std::filesystem;
  fs::create_directory(to);
  for (const fs::directory_entry& entry : fs::recursive_directory_iterator(from)) {
    const fs::path copy = to / entry.path().lexically_relative(from);
    if (entry.is_directory()) {
      fs::create_directory(copy);
      continue;
    }
    std::error_code cannot_link;
    if (copy.extension() == ".sst") fs::create_hard_link(entry.path(), copy, cannot_link);
    if (!fs::exists(copy)) fs::copy_file(entry.path(), copy);
  }
}

std::string rejections_text(const ScaledPolicy::Observations& seen) {
  return "the engine rejected " + count_text(seen.rejected_jobs, "job") + ", first because " +
         seen.first_rejection;
}

class Trial {
 public:
  Trial(const TrialSetting& setting, std::shared_ptr<CompactionPolicy> policy)
      : setting_(setting),
        options_(scaled_options(setting)),
        duration_ms_(std::max<uint64_t>(setting.workload.end_ms - setting.workload.start_ms, 1)),
        policy_(std::make_shared<ScaledPolicy>(std::move(policy), setting.scale)) {
    clock_.now_ms = rate_from_.time_ms = setting.workload.start_ms;
  }

  Status open(const std::string& directory, const std::string& name) {
    const engine::Environment environment{nullptr, &clock_, &warning_, policy_, name};
    KVHOST_TRY_ASSIGN(engine_, engine::Engine::open(directory, options_, environment));
    return step_to(clock_.now_ms);
  }

  Status write(uint64_t time_ms, const engine::WriteBatch& batch) {
    KVHOST_TRY(pass_time(time_ms));
    if (bytes_ - bytes_at_step_ >= options_.memtable_size / kStepsPerMemtable) {
      KVHOST_TRY(step_to(std::max<uint64_t>(time_ms, clock_.now_ms)));
    }
    KVHOST_TRY(count_range_deletes(batch));
    KVHOST_TRY_ASSIGN(const engine::WriteResult result, engine_->write({}, batch));
    KVHOST_TRY(result.outcome);
    bytes_ += batch.bytes().size();
    // A node does this when its range deletes pause, which it measures in real time.
    if (range_deleted_bytes_ < options_.memtable_size / 8) return {};
    range_deleted_bytes_ = 0;
    KVHOST_TRY(engine_->wait_until_idle());
    KVHOST_TRY(engine_->flush());
    return engine_->wait_until_idle();
  }

  Result<Measurement> finish() {
    KVHOST_TRY(pass_time(setting_.workload.end_ms));
    KVHOST_TRY(step_to(std::max<uint64_t>(setting_.workload.end_ms, clock_.now_ms)));
    policy_->set_write_rate(0);
    KVHOST_TRY(engine_->wait_until_idle());
    KVHOST_TRY(sample());

    const TrialSample& last = result_.series.back();
    result_.write_amplification = static_cast<double>(last.written_bytes) /
                                  static_cast<double>(std::max<uint64_t>(last.data_bytes, 1));
    result_.final_bytes = last.space_bytes;
    result_.mean_runs = last.time_ms == 0 ? static_cast<double>(last.runs)
                                          : run_ms_ / static_cast<double>(last.time_ms);
    result_.expiry_lag_is_lower_bound =
        last.expiry_lag_ms != 0 && last.expiry_lag_ms == result_.expiry_lag_ms;
    const ScaledPolicy::Observations seen = policy_->take_observations();
    if (seen.rejected_jobs != 0) result_.warnings.push_back(rejections_text(seen));
    if (seen.has_dropped_live_data) disqualify("it deleted live data");
    if (most_level0_runs_ >= kThrottlingRuns) {
      disqualify("level 0 reached " + count_text(most_level0_runs_, "run") +
                 ", which makes a node throttle writes");
    }
    if (!warning_.text().empty()) result_.warnings.push_back(warning_.text());
    return result_;
  }

 private:
  struct Mark {
    uint64_t time_ms = 0;
    uint64_t bytes = 0;
    std::unique_ptr<engine::Snapshot> versions{};
  };

  void disqualify(const std::string& cause) {
    result_.is_ranked = false;
    result_.warnings.push_back("not ranked, because " + cause);
  }

  Status count_range_deletes(const engine::WriteBatch& batch) {
    for (auto reader = batch.reader(); reader.next().value_or(false);) {
      const auto& op = reader.op();
      if (!op || op->type != engine::OpType::kDeleteRange) continue;
      engine::Range range{op->space, std::string(op->key), {}};
      if (op->has_end) range.end = op->value;
      KVHOST_TRY_ASSIGN(const engine::KeyEstimate deleted, engine_->estimate_bytes(range));
      range_deleted_bytes_ += deleted.bytes;
    }
    return {};
  }

  Status pass_time(uint64_t time_ms) {
    const uint64_t step_ms = std::max<uint64_t>(duration_ms_ / kLeastSteps, 1);
    while (clock_.now_ms + step_ms <= time_ms) KVHOST_TRY(step_to(clock_.now_ms + step_ms));
    return {};
  }

  Status step_to(uint64_t time_ms) {
    KVHOST_TRY(engine_->wait_until_idle());
    clock_.now_ms = time_ms;
    // With a monotonic clock that stands still, only this makes the engine read the wall clock.
    engine_->now_ms();
    if (const uint64_t elapsed_ms = time_ms - rate_from_.time_ms; elapsed_ms >= 50) {
      policy_->set_write_rate((bytes_ - rate_from_.bytes) * 1000 / elapsed_ms);
      rate_from_ = {time_ms, bytes_};
    }
    KVHOST_TRY(move_history_floor(time_ms));
    bytes_at_step_ = bytes_;
    KVHOST_TRY(engine_->wait_until_idle());
    return sample();
  }

  // The engine's own history moves its floor from a thread, in real time.
  Status move_history_floor(uint64_t time_ms) {
    const auto retention_ms = static_cast<uint64_t>(setting_.options.history_retention.count());
    if (retention_ms == 0) return {};
    KVHOST_TRY_ASSIGN(auto versions, engine_->keep_versions());
    floors_.push_back({time_ms, bytes_, std::move(versions)});
    const uint64_t max_bytes = setting_.options.history_max_bytes / setting_.scale;
    while (floors_.size() > 1 && (floors_[1].time_ms + retention_ms <= time_ms ||
                                  bytes_ - floors_[1].bytes > max_bytes)) {
      floors_.pop_front();
    }
    return {};
  }

  Status sample() {
    const engine::Statistics counted = engine_->statistics();
    const ScaledPolicy::Observations seen = policy_->take_observations();
    KVHOST_TRY(check_policy(counted, seen));
    const uint64_t scale = setting_.scale;
    TrialSample now{clock_.now_ms - setting_.workload.start_ms,
                    counted.user_bytes_written * scale,
                    (counted.flush_bytes_written + counted.compaction_bytes_written) * scale,
                    counted.table_bytes * scale,
                    std::max(seen.peak_bytes, counted.table_bytes) * scale,
                    0,
                    counted.expiry_lag_ms};
    for (const engine::LevelStatistics& level : counted.levels) {
      now.runs += level.runs;
      if (level.level == 0) most_level0_runs_ = std::max(most_level0_runs_, level.runs);
    }
    result_.peak_bytes = std::max(result_.peak_bytes, now.peak_bytes);
    result_.expiry_lag_ms = std::max(result_.expiry_lag_ms, now.expiry_lag_ms);
    result_.flushes = counted.flushes;
    result_.compactions = counted.compactions;

    std::vector<TrialSample>& series = result_.series;
    if (!series.empty()) {
      const TrialSample& last = series.back();
      run_ms_ += static_cast<double>(last.runs) * static_cast<double>(now.time_ms - last.time_ms);
      const uint64_t interval_ms = duration_ms_ / kSeriesSamples + 1;
      if (series.size() > 1 && last.time_ms / interval_ms == now.time_ms / interval_ms) {
        now.peak_bytes = std::max(now.peak_bytes, last.peak_bytes);
        series.pop_back();
      }
    }
    series.push_back(now);
    return {};
  }

  static Status check_policy(const engine::Statistics& counted,
                             const ScaledPolicy::Observations& seen) {
    using namespace std::chrono_literals;
    if (!counted.quarantined_policy.empty()) {
      return {StatusCode::PLUGIN_ERROR,
              "quarantined: " + counted.quarantine_reason +
                  (seen.rejected_jobs == 0 ? "" : "; " + rejections_text(seen))};
    }
    // A trial asks for thousands of plans.
    if (seen.planning_time < 20s || seen.planning_time / seen.plans < 50ms) return {};
    return {StatusCode::PLUGIN_ERROR, "too slow: a plan takes " +
                                          std::to_string(seen.planning_time / seen.plans / 1ms) +
                                          " ms on average"};
  }

  const TrialSetting& setting_;
  const engine::Options options_;
  const uint64_t duration_ms_;
  const std::shared_ptr<ScaledPolicy> policy_;
  SimulatedClock clock_;
  FirstWarning warning_;
  std::unique_ptr<engine::Engine> engine_;
  std::deque<Mark> floors_;

  uint64_t bytes_ = 0;
  uint64_t bytes_at_step_ = 0;
  uint64_t range_deleted_bytes_ = 0;
  uint64_t most_level0_runs_ = 0;
  Mark rate_from_;
  double run_ms_ = 0;  // the integral of the number of runs over time
  Measurement result_;
};

}  // namespace

// A policy may keep everything, and then merge it all in one job.
uint64_t TrialSetting::space_needed() const {
  return 2 * (workload.base_bytes + workload.bytes) + 8 * scaled_options(*this).wal_segment_size;
}

Result<Measurement> run_trial(const TrialSetting& setting, std::shared_ptr<CompactionPolicy> policy,
                              const std::string& name, const std::string& directory,
                              const TrialProgress& progress) {
  if (!setting.workload.base.empty()) clone_database(setting.workload.base, directory);
  Trial trial(setting, std::move(policy));
  KVHOST_TRY(trial.open(directory, name));
  uint64_t bytes = 0;
  uint64_t writes = 0;
  KVHOST_TRY(setting.workload.play([&](uint64_t time_ms, const engine::WriteBatch& batch) {
    progress(bytes += batch.bytes().size(), writes += batch.op_count());
    return trial.write(time_ms, batch);
  }));
  return trial.finish();
}

}  // namespace kvhost::kvctl
