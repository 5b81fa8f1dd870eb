// Copies the moving slots to the target, one batch at a time. It keeps no state that another node
// would need, because the target's cursor says how far the copy has come.
//
// 1. Every batch carries the source's changes since the cursor, and then a page of rows that was
// read
//    after those changes. Replaying the later changes therefore makes both sides equal.
// 2. Every batch raises the target's versions above the source's.
// 3. The target deletes the source's deleted ranges before it writes a batch's rows, so a batch
//    has no row that one of its ranges has deleted.
//
// Threads:   the mover's.
// Errors:    those of the target and the link. COMPACTED if the copy must be restarted.
#pragma once

#include <chrono>
#include <string>
#include <string_view>
#include <vector>

#include "group.hpp"
#include "link.hpp"
#include "pending_ranges.hpp"

namespace kvhost::sharding {

// What this node has sent in the move `epoch`. It outlives each Copier.
struct SentKeys {
  uint64_t epoch = 0;
  uint64_t count = 0;
  bool have_ttl = false;  // at least one of them
  bool are_all = false;   // the target has no keys from an earlier leader
};

class Copier {
 public:
  Copier(const Group& group, Link& link, const Ownership& own, std::vector<std::string> endpoints,
         SentKeys& sent);

  // Begins the import, or learns how far it has come.
  Status open();
  Status restart();
  Status seal();
  // Sends the next changes, and up to `page_bytes` of the rows that the target lacks. Returns the
  // bytes of those rows.
  Result<uint64_t> advance(uint64_t page_bytes, std::chrono::milliseconds timeout);
  // Requires that the source has released the slots at or before `source_time_ms`.
  Status activate(uint64_t frozen_version, uint64_t source_time_ms);

  const ImportState& state() const { return state_; }
  // Whether only a few recent changes are left, and whether those are all that is left.
  bool is_near_newest() const { return is_near_newest_; }
  bool is_caught_up() const { return is_near_newest_ && !state_.pending; }
  // Whether all that is left to copy is what range deletes have removed from the target.
  bool has_only_deleted_ranges() const {
    return is_near_newest_ && state_.pending && state_.pending->key.starts_with(kRecopyPrefix);
  }

 private:
  ImportStep next_step() const;
  // Adds the changes after the step's source version, and returns their bytes.
  Result<uint64_t> add_changes(ImportStep& step);
  // Fails while the target would expire the moved keys early.
  Status check_clock();
  Status send(std::string_view op, ImportStep& step, std::chrono::milliseconds timeout);

  const Group& group_;
  Link& link_;
  const std::string first_group_;
  const SlotMove move_;
  const std::vector<std::string> endpoints_;
  ImportState state_;
  SentKeys& sent_;
  bool is_target_ahead_ = false;
  bool is_near_newest_ = false;
};

// For a step that no client waits for, and for one that makes clients wait.
inline constexpr std::chrono::milliseconds kStepTimeout{3000};
inline constexpr std::chrono::milliseconds kUrgentStepTimeout{1000};
inline constexpr uint64_t kMostBatchBytes = 512 << 10;

}  // namespace kvhost::sharding
