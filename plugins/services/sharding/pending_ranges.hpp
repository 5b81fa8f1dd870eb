// The target's list of ranges that an import still has to copy.
//
// 1. The first pass over all keys and requests comes before the ranges that range deletes have
//    added, so that those cannot delay it.
// 2. A range that the source has deleted enters the list only if the target cannot empty it within
//    the step.
// 3. The ranges that clients have deleted on the target are merged in every step.
//
// Threads:   any that may block.
// Errors:    those of the Group.
#pragma once

#include <optional>
#include <string_view>
#include <vector>

#include "group.hpp"

namespace kvhost::sharding {

// The keys of merged ranges begin with this.
inline constexpr std::string_view kRecopyPrefix = "recopy-";

// The range that the source is to copy next.
Result<std::optional<PendingRange>> first_pending(const Group& group);
// With `purges`, the target first deletes what it has imported.
void copy_everything(Batch& batch, bool purges);
// Adds the changes of the list that a step brings, and the deletes that must precede its rows.
Status update_pending(const Group& group, const SlotSet& slots,
                      const std::vector<PendingRange>& updates, Batch& batch);

}  // namespace kvhost::sharding
