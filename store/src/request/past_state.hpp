// Pins the past state that a call with KVH_CALL_AT_VERSION or KVH_CALL_AT_TIME reads.
//
// Threads:   any, but pin_past() reads from the disk.
// Errors:    those of Engine::snapshot_at(). On a sharded node, COMPACTED with the reason
//            `slots-moved` if the state is not the past of the keys that the shard has now.
#pragma once

#include <memory>
#include <optional>
#include <span>

#include "kvhost/abi/types.h"
#include "kvhost/engine/engine.hpp"
#include "kvhost/moment.hpp"
#include "request/key_facts.hpp"
#include "shard/router.hpp"

namespace kvhost::host {

inline std::optional<Moment> moment_of(const kvh_call& call) {
  if ((call.flags & KVH_CALL_AT_TIME) != 0) return Moment::of_time(call.snapshot);
  if ((call.flags & KVH_CALL_AT_VERSION) != 0) return Moment::of_version(call.snapshot);
  return std::nullopt;
}

// COMPACTED if tracked calls may not name `revision`.
Status check_not_compacted(engine::Engine& engine, uint32_t space, uint64_t revision);

// Without `keys`, the caller reads a range of `space`, which needs all of the shard's slots.
Result<std::shared_ptr<const engine::Snapshot>> pin_past(engine::Engine& engine, Router& router,
                                                         Moment moment, uint32_t space,
                                                         bool is_tracked,
                                                         std::span<const engine::KeyRef> keys = {});

}  // namespace kvhost::host
