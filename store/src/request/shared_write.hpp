// Executes the puts and deletes of several independent writes as one batch, and gives each caller
// its own part of the result. Such writes cannot fail because of the data, so they can share an
// outcome. Where their outcomes might differ (a full disk, a peer's smaller limits, a move of
// slots), the batch is split before anything is executed, and the writes go on in their order.
// An increment can fail, so a batch with increments stays whole only if the engine executes it on
// the submitting thread, where no later write can come between the failure and the split.
//
// Threads:   any. A caller is answered on the submitting thread, or on the engine's or strategy's.
// Lifetime:  submit_shared() copies what it needs.
// Errors:    every member's `done` is called exactly once, also if memory runs out.
#pragma once

#include <cstdint>
#include <vector>

#include "kvhost/abi/store.h"
#include "kvhost/engine/write_batch.hpp"
#include "request/pending_call.hpp"
#include "shard/router.hpp"

namespace kvhost::host {

class StoreCore;

// One caller's write, which has been admitted.
struct WriteMember {
  PendingFacts facts;
  kvh_result_sink sink{};
  uint32_t op_count = 0;
  uint16_t slot = 0;        // on a sharded node
  bool is_claimed = false;  // by the thread that answers it
};

struct SharedBatch {
  engine::WriteBatch batch;  // the members' operations, in the order of the members
  std::vector<WriteMember> members;
  bool has_increments = false;
  uint64_t deadline_ns = 0;
  OwnershipRef admitted_by;  // serves every member's slot; null unless the node is sharded
};

// Leaves `shared` without members. Returns whether the engine has executed it on this thread.
bool submit_shared(StoreCore& core, SharedBatch& shared) noexcept;

}  // namespace kvhost::host
