// Removes expired records at a cost in proportion to the space that this frees. Use it after
// drop_expired(), which takes the files that need no rewrite.
//
// Threads:   pure functions.
#pragma once

#include <cstddef>
#include <cstdint>

#include "kvhost/compaction.hpp"
#include "kvhost/policy/plan_builder.hpp"
#include "kvhost/policy/upkeep.hpp"

namespace kvhost::policy {

inline constexpr uint64_t kDefaultExpiryLagMs = uint64_t{7} * 24 * 3'600'000;

// The times count from the earliest expiry in a file.
struct ExpiryRules {
  // After this time a file is rewritten, however little of it has expired.
  uint64_t lag_ms = kDefaultExpiryLagMs;
  // Before that, this percentage of its bytes must have expired. With 25, removing one byte writes
  // at most three.
  uint32_t worthwhile_percent = 25;
  // Even then the rewrite waits for this long, because the rest of the file may be about to expire.
  uint64_t patience_ms = 3'600'000;
};

inline bool is_worth_rewriting(const FileView& file, uint64_t now_ms, const ExpiryRules& rules) {
  if (file.ttl_entries == 0 || file.min_expires_at_ms > now_ms) return false;
  if (now_ms - file.min_expires_at_ms >= rules.lag_ms) return true;
  return is_overdue(file, now_ms, rules.patience_ms) &&
         file.expired_bytes * 100 >= file.bytes * rules.worthwhile_percent;
}

inline void rewrite_expired(PlanBuilder& plan, const ExpiryRules& rules = {}) {
  const TreeView& tree = plan.tree();
  for (std::size_t run = 0; run < tree.runs.size(); ++run) {
    for (const FileView& file : tree.runs[run].files) {
      if (plan.has_room() && is_worth_rewriting(file, tree.now_ms, rules) &&
          !waits_for_its_turn(tree, run, file)) {
        rewrite_in_place(plan, run, file, 40, "the file holds expired records");
      }
    }
  }
}

}  // namespace kvhost::policy
