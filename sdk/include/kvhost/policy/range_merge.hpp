// A merge that somebody asked for (`kvctl compact`): afterwards one run holds the range, and
// nothing in it is garbage. For policies that merge whole runs; `leveled` goes level by level
// instead.
//
// Threads:   pure functions.
#pragma once

#include <algorithm>
#include <cstdint>
#include <string_view>
#include <utility>

#include "kvhost/compaction.hpp"
#include "kvhost/policy/plan_builder.hpp"
#include "kvhost/policy/upkeep.hpp"

namespace kvhost::policy {

inline bool holds(const RunView& run, std::string_view start, std::string_view end) {
  return std::any_of(run.files.begin(), run.files.end(),
                     [start, end](const FileView& file) { return reaches(file, start, end); });
}

// A rewrite would remove records from the file, if nothing older lies below it.
inline bool has_removable_records(const TreeView& tree, const FileView& file) {
  const bool expired = file.ttl_entries > 0 && file.min_expires_at_ms <= tree.now_ms;
  const bool hidden =
      (file.tombstones > 0 || file.range_deletes > 0 || file.estimated_garbage_bytes > 0) &&
      is_free_of_snapshots(tree, file);
  return expired || hidden;
}

// Merges the files, and all that overlaps them in their runs and between those, into the oldest
// run.
inline void merge_into_oldest(PlanBuilder& plan, Selection selection, uint64_t split_file_bytes,
                              uint32_t priority, const char* reason) {
  if (!plan.gather(selection.newest_run, selection.oldest_run + 1, selection)) return;
  const RunView& oldest = plan.tree().runs[selection.oldest_run];
  Job job;
  job.target_level = oldest.level;
  job.target_run = oldest.id;
  job.split_file_bytes = split_file_bytes;
  job.priority = priority;
  job.reason = reason;
  plan.add(std::move(job), selection);
}

// The one run that holds the range: files whose records could be fewer are rewritten.
inline void clean_range(PlanBuilder& plan, std::size_t run, std::string_view start,
                        std::string_view end, uint32_t priority = kAskedFor,
                        const char* reason = "manual compaction") {
  const TreeView& tree = plan.tree();
  for (const FileView& file : tree.runs[run].files) {
    if (!plan.has_room()) return;
    if (!reaches(file, start, end) || !has_removable_records(tree, file)) continue;
    if (plan.is_taken(file) || !plan.is_bottommost(run, file)) continue;
    rewrite_in_place(plan, run, file, priority, reason);
  }
}

// [start, end), an empty `end` standing for no end.
inline void merge_range(PlanBuilder& plan, std::string_view start, std::string_view end,
                        uint64_t split_file_bytes, uint32_t priority = kAskedFor,
                        const char* reason = "manual compaction") {
  const TreeView& tree = plan.tree();
  Selection selection;
  std::size_t holders = 0;
  for (std::size_t run = 0; run < tree.runs.size(); ++run) {
    if (!holds(tree.runs[run], start, end)) continue;
    ++holders;
    for (const FileView& file : tree.runs[run].files) {
      if (!reaches(file, start, end)) continue;
      // Asked again when the job that has it is done.
      if (plan.is_taken(file)) return;
      selection.add(file, run);
    }
  }
  if (holders == 0) return;
  if (holders == 1) return clean_range(plan, selection.oldest_run, start, end, priority, reason);
  merge_into_oldest(plan, std::move(selection), split_file_bytes, priority, reason);
}

// Merges the whole tree when writes have almost stopped and most of its records are deleted,
// because no later flush would start a merge. The result has no tombstones, so this does not
// repeat.
inline void merge_if_mostly_deleted(PlanBuilder& plan, uint64_t split_file_bytes) {
  constexpr uint64_t kQuietBytesPerSecond = 1 << 20;
  const TreeView& tree = plan.tree();
  if (tree.write_bytes_per_s > kQuietBytesPerSecond || tree.runs.size() < 2) return;
  if (tree.total_bytes < tree.memtable_bytes / 8) return;
  uint64_t puts = 0;
  uint64_t tombstones = 0;
  for (const RunView& run : tree.runs) {
    for (const FileView& file : run.files) {
      if (plan.is_taken(file)) return;
      puts += file.entries - file.tombstones;
      if (is_free_of_snapshots(tree, file)) tombstones += file.tombstones;
    }
  }
  if (tombstones == 0 || 4 * tombstones < 3 * puts) return;
  merge_range(plan, {}, {}, split_file_bytes, 30, "most records are deleted");
}

}  // namespace kvhost::policy
