#include "compaction/manual_compaction.hpp"

#include <algorithm>
#include <utility>

#include "kvhost/policy/plan_builder.hpp"
#include "kvhost/policy/range_merge.hpp"

namespace kvhost::engine {

ManualCompaction::ManualCompaction(std::string start, std::string end, const Version& version)
    : start_(std::move(start)), end_(std::move(end)) {
  version.for_each_file([this](const SortedRun&, const TableFilePtr& file) {
    last_sequence_ = std::max(last_sequence_, file->metadata().max_sequence);
    last_table_ = std::max(last_table_, file->number());
  });
}

policy::Selection ManualCompaction::holders(const TreeView& tree) const {
  policy::Selection selection;
  for (std::size_t run = 0; run < tree.runs.size(); ++run) {
    for (const FileView& file : tree.runs[run].files) {
      if (file.min_sequence <= last_sequence_ && policy::reaches(file, start_, end_)) {
        selection.add(file, run);
      }
    }
  }
  return selection;
}

bool ManualCompaction::needs_rewrite(const TreeView& tree, const FileView& file) const {
  return file.id <= last_table_ && policy::has_removable_records(tree, file);
}

void ManualCompaction::look(const TreeView& tree) {
  const policy::Selection tables = holders(tree);
  Remainder remainder;
  for (const RunView& run : tree.runs) {
    remainder.runs += std::ranges::any_of(
        run.files, [&tables](const FileView& file) { return tables.ids.contains(file.id); });
  }
  const policy::PlanBuilder shape(tree);
  is_at_goal_ = remainder.runs <= 1;
  busy_table_ = 0;
  for (const FileView* file : tables.files) {
    remainder.old_tables += file->id <= last_table_ ? 1 : 0;
    if (file->busy) busy_table_ = file->id;
    if (needs_rewrite(tree, *file) && shape.is_bottommost(tables.oldest_run, *file)) {
      is_at_goal_ = false;
    }
  }
  if (remainder < closest_) {
    closest_ = remainder;
    fruitless_rounds_ = 0;
  }
}

Plan ManualCompaction::plan(const TreeView& tree) const {
  constexpr const char* kReason = "manual compaction";
  policy::PlanBuilder plan(tree);
  policy::Selection tables = holders(tree);
  if (tables.newest_run < tables.oldest_run) {
    policy::merge_into_oldest(plan, std::move(tables), 0, policy::kAskedFor, kReason);
    return plan.take();
  }
  for (const FileView* file : tables.files) {
    if (needs_rewrite(tree, *file) && plan.is_bottommost(tables.oldest_run, *file)) {
      policy::rewrite_in_place(plan, tables.oldest_run, *file, policy::kAskedFor, kReason);
    }
  }
  return plan.take();
}

ManualCompaction::Next ManualCompaction::next(const Round& round) {
  constexpr uint32_t kMostFruitlessRounds = 4;
  if (round.had_own_job && (is_taken_over_ || has_reached_goal())) return Next::kContinue;
  if (has_reached_goal()) return Next::kFinish;
  has_started_job_ = has_started_job_ || round.admitted > 0;
  const bool is_stuck =
      round.admitted > 0 ? ++fruitless_rounds_ >= kMostFruitlessRounds : round.began_quiet;
  if (!is_stuck) return Next::kContinue;
  if (is_at_goal_) return round.admitted > 0 ? Next::kContinue : Next::kFinish;
  if (is_taken_over_) return Next::kFail;
  is_taken_over_ = true;
  fruitless_rounds_ = 0;
  return Next::kTakeOver;
}

Status ManualCompaction::failure() const {
  const std::string what = "the compaction could not finish: ";
  // No job is running, so only a table that is excluded from compaction can be busy.
  if (busy_table_ == 0) return {StatusCode::INTERNAL, what + "its jobs do not make progress"};
  return {StatusCode::CORRUPTION, what + "table " + std::to_string(busy_table_) +
                                      " is corrupt or unreadable; `kvctl scrub` shows the cause"};
}

}  // namespace kvhost::engine
