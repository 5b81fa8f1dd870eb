// Resolves the state that a call reads: its snapshot or moment, its tracking, and the slots that
// the shard owns in it.
//
// Threads:   any, but resolve_state() reads from the disk.
// Errors:    those of Engine::snapshot_at(). On a sharded node, COMPACTED with the reason
//            `slots-moved` if the state is not the past of the keys that the shard has now.
#pragma once

#include <span>

#include "request/key_facts.hpp"
#include "request/read_state.hpp"
#include "request/session_table.hpp"
#include "shard/router.hpp"

namespace kvhost::host {

// Sets `state` to what the call names. It does not block.
inline Status name_state(const SessionTable& sessions, const kvh_call& call, ReadState& state) {
  state.space = call.space;
  state.is_tracked = is_tracked(call);
  state.moment = moment_of(call);
  if (call.snapshot == 0 || state.moment) return {};
  KVHOST_TRY_ASSIGN(state.snapshot, sessions.snapshot(call.session, call.snapshot));
  return {};
}

// COMPACTED if tracked calls may not name `revision`.
Status check_not_compacted(engine::Engine& engine, uint32_t space, uint64_t revision);

// Replaces a moment by its snapshot. Without `keys`, the caller reads a range, and gets the
// ownership record that limits it, or null if there is none. Single keys pass a ReadFence instead.
Result<OwnershipRef> resolve_state(engine::Engine& engine, Router& router, ReadState& state,
                                   std::span<const engine::KeyRef> keys = {});

}  // namespace kvhost::host
