#include "request/past_state.hpp"

#include <algorithm>
#include <string>
#include <utility>

namespace kvhost::host {

Result<std::shared_ptr<const engine::Snapshot>> pin_past(engine::Engine& engine, Router& router,
                                                         Moment moment, uint32_t space,
                                                         std::span<const engine::KeyRef> keys) {
  KVHOST_TRY_ASSIGN(std::shared_ptr<const engine::Snapshot> past, engine.snapshot_at(moment));
  if (!router.is_enabled() || space != 0) return past;
  KVHOST_TRY_ASSIGN(const OwnershipRef now, router.load(engine, nullptr, false));
  KVHOST_TRY_ASSIGN(const OwnershipRef then, router.load(engine, past.get(), false));
  const auto was_served = [&](const engine::KeyRef& key) {
    return then->record.serves(key_slot(key.key));
  };
  if (keys.empty() ? then->record.served() == now->record.served()
                   : std::ranges::all_of(keys, was_served)) {
    return past;
  }
  return Status(StatusCode::COMPACTED, "slots have moved to or from this shard since version " +
                                           std::to_string(past->sequence()) + "; read at version " +
                                           std::to_string(now->version) + " or later")
      .with_reason(KVH_REASON_SLOTS_MOVED)
      .with(KVH_DETAIL_FLOOR_VERSION, std::to_string(now->version));
}

}  // namespace kvhost::host
