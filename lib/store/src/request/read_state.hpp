// The state that a read, a page or a count looks at.
//
// Threads:   a value.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>

#include "kvhost/abi/types.h"
#include "kvhost/engine/engine.hpp"
#include "kvhost/moment.hpp"

namespace kvhost::host {

inline std::optional<Moment> moment_of(const kvh_call& call) {
  if ((call.flags & KVH_CALL_AT_TIME) != 0) return Moment::of_time(call.snapshot);
  if ((call.flags & KVH_CALL_AT_VERSION) != 0) return Moment::of_version(call.snapshot);
  return std::nullopt;
}

struct ReadState {
  uint32_t space = 0;
  bool is_tracked = false;
  // A past state that is not pinned yet, because pinning needs the disk.
  std::optional<Moment> moment;
  // If there is neither a moment nor a snapshot, the call reads the newest state.
  std::shared_ptr<const engine::Snapshot> snapshot;
};

}  // namespace kvhost::host
