#include "compaction/scaled_policy.hpp"

#include <algorithm>
#include <vector>

namespace kvhost::kvctl {
namespace {

class EnlargedTree {
 public:
  EnlargedTree(const TreeView& tree, uint64_t scale)
      : view(tree),
        runs_(tree.runs.begin(), tree.runs.end()),
        snapshots_(tree.snapshots.begin(), tree.snapshots.end()) {
    for (RunView& run : runs_) {
      std::vector<FileView>& files = files_.emplace_back(run.files.begin(), run.files.end());
      for (FileView& file : files) {
        for (uint64_t* amount : {&file.bytes, &file.entries, &file.tombstones, &file.ttl_entries,
                                 &file.estimated_garbage_bytes, &file.expired_bytes,
                                 &file.min_sequence, &file.max_sequence}) {
          *amount *= scale;
        }
      }
      run.files = files;
      run.bytes *= scale;
    }
    for (uint64_t& sequence : snapshots_) sequence *= scale;
    view.runs = runs_;
    view.snapshots = snapshots_;
    view.last_sequence *= scale;
    view.memtable_bytes *= scale;
    view.total_bytes *= scale;
  }

  TreeView view;

 private:
  std::vector<RunView> runs_;
  std::vector<uint64_t> snapshots_;
  std::vector<std::vector<FileView>> files_;
};

}  // namespace

ScaledPolicy::Observations ScaledPolicy::take_observations() {
  const detail::MutexLock lock(mutex_);
  Observations taken = observed_;
  observed_.peak_bytes = 0;
  return taken;
}

std::vector<TreeEvent> ScaledPolicy::repeatable_events(const TreeView& tree,
                                                       std::span<const TreeEvent> events) {
  std::vector<TreeEvent> kept(events.begin(), events.end());
  std::erase_if(kept, [](const TreeEvent& event) {
    return event.type == TreeEventType::kLowSpace || event.type == TreeEventType::kTombstones ||
           event.type == TreeEventType::kReadTouches;
  });
  // The engine finds these files by a real-time timer.
  for (const RunView& run : tree.runs) {
    for (const FileView& file : run.files) {
      const uint64_t deletes = file.tombstones + file.range_deletes;
      if (deletes != 0 && 2 * deletes >= file.entries && reported_files_.insert(file.id).second) {
        kept.push_back({TreeEventType::kTombstones, file.id, {}, {}});
      }
    }
  }
  return kept;
}

Result<Plan> ScaledPolicy::plan(const TreeView& tree, std::span<const TreeEvent> events,
                                Deadline deadline) {
  if (tree.idle_workers != 0) bytes_before_job_ = tree.total_bytes;
  EnlargedTree enlarged(tree, scale_);
  enlarged.view.write_bytes_per_s = write_bytes_per_s_ * scale_;
  enlarged.view.free_bytes = uint64_t{1} << 56;

  const auto began = std::chrono::steady_clock::now();
  KVHOST_TRY_ASSIGN(Plan plan,
                    policy_->plan(enlarged.view, repeatable_events(tree, events), deadline));
  // The result would only throttle the writes, but a fault in the call must show.
  policy_->pressure(enlarged.view);
  for (Job& job : plan.jobs) {
    for (uint64_t* size : {&job.split_file_bytes, &job.split_overlap_bytes, &job.drop_bytes}) {
      if (*size != 0) *size = std::max<uint64_t>(*size / scale_, 1);
    }
  }
  const detail::MutexLock lock(mutex_);
  observed_.peak_bytes = std::max(observed_.peak_bytes, tree.total_bytes);
  ++observed_.plans;
  observed_.planning_time += std::chrono::steady_clock::now() - began;
  return plan;
}

void ScaledPolicy::job_done(const JobReport& report) {
  {
    const detail::MutexLock lock(mutex_);
    observed_.peak_bytes = std::max(observed_.peak_bytes, bytes_before_job_ + report.bytes_written);
    if (report.status) {
      observed_.has_dropped_live_data |= report.type == JobType::kDropOldestLossy;
    } else if (observed_.rejected_jobs++ == 0) {
      observed_.first_rejection = report.status.message();
    }
  }
  JobReport enlarged = report;
  for (uint64_t* amount : {&enlarged.bytes_read, &enlarged.bytes_written, &enlarged.entries_in,
                           &enlarged.entries_out}) {
    *amount *= scale_;
  }
  // The real duration would differ between runs. This one is that of 100 MB/s.
  enlarged.duration = std::chrono::nanoseconds(1'000'000 + 10 * enlarged.bytes_read);
  policy_->job_done(enlarged);
}

}  // namespace kvhost::kvctl
