// JobExecutor's lossy drop. It takes several edits of the MANIFEST, so that it needs free space for
// only one table:
//
//   1. It chooses the sequence number below which the clients' records go.
//   2. Run by run, from the oldest, it drops the tables that keep nothing, and rewrites each of the
//      others in place. In this order no record that was hidden can reappear, even after a crash.
//   3. If only the store's own records are left, it merges them into the next newer run. Otherwise
//      they would remain the oldest run, which a policy would try to drop for ever.
#include <algorithm>
#include <map>
#include <utility>

#include "compaction/job_executor.hpp"
#include "compaction/lossy_cut.hpp"
#include "compaction/older_data.hpp"
#include "version/file_names.hpp"

namespace kvhost::engine {
namespace {

Job part_of(const Job& whole, JobType type, const SortedRun& target, std::vector<uint64_t> inputs) {
  Job job;
  job.type = type;
  job.inputs = std::move(inputs);
  job.target_level = target.level();
  job.target_run = target.id();
  job.policy_state = whole.policy_state;
  return job;
}

struct RunSteps {
  Job drop;
  std::vector<Job> rewrites;
};

RunSteps steps_for_run(const Version& version, const Job& job, uint64_t run_id,
                       const std::unordered_set<uint64_t>& inputs, SequenceNumber below) {
  RunSteps steps;
  const std::size_t position = version.find_run(run_id);
  if (position == Version::kNowhere) return steps;
  const SortedRun& run = *version.runs()[position];
  const OlderData older(version, position + 1, {});
  steps.drop = part_of(job, JobType::kDropOldestLossy, run, {});
  for (const TableFilePtr& file : run.files()) {
    if (!inputs.contains(file->number()) || file->metadata().min_sequence >= below) continue;
    if (file->metadata().max_sequence < below && !may_hold_store_records(file->range()) &&
        !older.may_overlap(file->range())) {
      steps.drop.inputs.push_back(file->number());
    } else {
      steps.rewrites.push_back(part_of(job, JobType::kMerge, run, {file->number()}));
    }
  }
  return steps;
}

// A corrupt output does not count, because the next attempt can succeed.
bool prevents_rewriting(const Status& failure, const std::string& input_path) {
  return failure.code() == StatusCode::NO_SPACE || (failure.code() == StatusCode::CORRUPTION &&
                                                    failure.detail(KVH_DETAIL_PATH) == input_path);
}

// Returns a job without inputs if there are no tables, or no newer run.
Job merge_into_newer_run(const Version& version, const Job& job, std::vector<uint64_t> tables) {
  if (tables.empty()) return {};
  const Version::Place first = version.find_file(tables.front());
  if (first.run == 0 || first.run == Version::kNowhere) return {};
  KeyRange hull = version.file_at(first)->range();
  for (const uint64_t number : tables) {
    const Version::Place place = version.find_file(number);
    if (place.run != first.run) return {};
    hull.extend(version.file_at(place)->range());
  }
  const SortedRun& newer = *version.runs()[first.run - 1];
  for (const TableFilePtr& file : newer.overlapping(hull)) tables.push_back(file->number());
  return part_of(job, JobType::kMerge, newer, std::move(tables));
}

}  // namespace

Result<JobExecutor::LossyPlan> JobExecutor::plan_lossy_drop(const Job& job) const {
  const VersionPtr version = dependencies_.versions.current();
  KVHOST_TRY_ASSIGN(const JobPlacement placement, place_again(*version, job, rules()));
  LossyPlan plan{{}, placement.numbers, UINT64_MAX};
  for (std::size_t run = placement.oldest + 1; run-- > placement.newest;) {
    plan.runs.push_back(version->runs()[run]->id());
  }
  if (job.drop_bytes != 0) {
    const LossyCut everything{*version, dependencies_.tables, plan.inputs};
    KVHOST_TRY_ASSIGN(plan.below, everything.bound_to_free(job.drop_bytes, placement.files));
  }
  return plan;
}

Result<JobResult> JobExecutor::drop_oldest(const Job& job, const std::string& policy_name,
                                           JobControl& control) {
  KVHOST_TRY_ASSIGN(const LossyPlan plan, plan_lossy_drop(job));
  JobResult total;
  const auto execute = [&](const Job& step, const LossyPlan* lossy) -> Result<JobResult> {
    if (step.inputs.empty()) return JobResult();
    KVHOST_TRY_ASSIGN(JobResult result, step.type == JobType::kMerge
                                            ? merge(step, policy_name, control, {.lossy = lossy})
                                            : change_metadata(step, policy_name));
    total.add(result);
    dependencies_.host.tree_changed();
    dependencies_.versions.remove_obsolete_files();
    return result;
  };
  for (const uint64_t run : plan.runs) {
    const RunSteps steps =
        steps_for_run(*dependencies_.versions.current(), job, run, plan.inputs, plan.below);
    KVHOST_TRY(execute(steps.drop, &plan).status());
    std::vector<uint64_t> carried;
    for (const Job& rewrite : steps.rewrites) {
      Result<JobResult> result = execute(rewrite, &plan);
      // The disk would fill if the drop stopped here, so this table gives up its newer records too.
      // Only in the oldest run can that uncover nothing.
      const std::string input =
          table_path(dependencies_.versions.directory(), rewrite.inputs.front());
      if (prevents_rewriting(result.status(), input) && run == plan.runs.front()) {
        total.excess_loss = result.error();
        const LossyPlan whole{{}, {rewrite.inputs.front()}, UINT64_MAX};
        result = execute(rewrite, &whole);
      }
      if (!result) return result;
      carried.insert(carried.end(), result->tables.begin(), result->tables.end());
    }
    if (plan.below != UINT64_MAX) continue;
    const Job lift = merge_into_newer_run(*dependencies_.versions.current(), job, carried);
    KVHOST_TRY(execute(lift, nullptr).status());
  }
  return total;
}

}  // namespace kvhost::engine
