// Keeps the number of files in proportion to the data. Keys in time order are moved down without a
// merge, so every small flush would remain a file, and so would the few survivors of each file that
// has expired or was deleted.
//
// Threads:   pure functions.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <utility>

#include "kvhost/compaction.hpp"
#include "kvhost/policy/plan_builder.hpp"
#include "kvhost/policy/range_merge.hpp"

namespace kvhost::policy {

// Merges stretches of neighbors in a run that together fit into one file. None of them may be more
// than half of its stretch, so a record's file at least doubles each time that it is rewritten.
// They must also come from many jobs, because the engine may cut an output into small files again.
inline void merge_small_files(PlanBuilder& plan, uint64_t target_file_bytes) {
  constexpr std::size_t kFiles = 16;
  const TreeView& tree = plan.tree();
  for (std::size_t run = 0; run < tree.runs.size(); ++run) {
    const auto files = tree.runs[run].files;
    for (std::size_t first = 0; first + kFiles <= files.size() && plan.has_room(); ++first) {
      uint64_t bytes = 0;
      uint64_t largest = 0;
      uint64_t created_at_ms = 0;
      std::size_t jobs = 0;
      for (const FileView& file : files.subspan(first, kFiles)) {
        bytes += file.bytes;
        largest = std::max(largest, file.bytes);
        jobs += std::exchange(created_at_ms, file.created_at_ms) != file.created_at_ms ? 1 : 0;
      }
      if (bytes > target_file_bytes || largest > bytes / 2 || jobs < kFiles / 2) continue;
      Selection stretch;
      for (const FileView& file : files.subspan(first, kFiles)) stretch.add(file, run);
      merge_into_oldest(plan, std::move(stretch), target_file_bytes, 20, "many small files");
    }
  }
}

}  // namespace kvhost::policy
