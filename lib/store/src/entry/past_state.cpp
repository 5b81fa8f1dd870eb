#include "entry/past_state.hpp"

#include <algorithm>
#include <string>
#include <utility>

#include "request/request_checks.hpp"

namespace kvhost::host {
namespace {

// The store's own records, such as a request id, follow a client's operations in their batch. The
// version of the client's last operation names the whole batch, although the engine rounds it down.
Result<std::shared_ptr<const engine::Snapshot>> client_state_at(engine::Engine& engine,
                                                                Moment moment) {
  KVHOST_TRY_ASSIGN(std::shared_ptr<const engine::Snapshot> past, engine.snapshot_at(moment));
  if (moment.is_time() || past->sequence() == moment.value) return past;
  engine::ChangeHistory::Page page;
  KVHOST_TRY(engine.read_history(past->sequence(), page));
  if (page.changes.empty() || page.changes.front().version > moment.value) return past;
  const uint64_t batch_version = page.changes.front().batch_version;
  const auto is_later_operation = [&](const engine::Change& change) {
    return change.batch_version == batch_version && change.version > moment.value &&
           change.space < kClientSpaces;
  };
  if (std::ranges::any_of(page.changes, is_later_operation)) return past;
  KVHOST_TRY_ASSIGN(past, engine.snapshot_at(Moment::of_version(batch_version)));
  return past;
}

Result<std::shared_ptr<const engine::Snapshot>> pin_past(engine::Engine& engine, Router& router,
                                                         Moment moment, uint32_t space,
                                                         bool is_tracked,
                                                         std::span<const engine::KeyRef> keys) {
  if (is_tracked && !moment.is_time()) KVHOST_TRY(check_not_compacted(engine, space, moment.value));
  std::shared_ptr<const engine::Snapshot> past;
  if (is_tracked) {
    KVHOST_TRY_ASSIGN(past, engine.snapshot_at(moment));
    if (moment.is_time()) KVHOST_TRY(check_not_compacted(engine, space, past->sequence()));
  } else {
    KVHOST_TRY_ASSIGN(past, client_state_at(engine, moment));
  }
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

}  // namespace

Status check_not_compacted(engine::Engine& engine, uint32_t space, uint64_t revision) {
  const uint64_t from = engine.tracked_from(space);
  if (revision >= from) return {};
  return Status(StatusCode::COMPACTED, "revision " + std::to_string(revision) +
                                           " has been compacted; the oldest one is " +
                                           std::to_string(from))
      .with(KVH_DETAIL_FLOOR_VERSION, std::to_string(from));
}

Result<OwnershipRef> resolve_state(engine::Engine& engine, Router& router, ReadState& state,
                                   std::span<const engine::KeyRef> keys) {
  if (state.moment) {
    KVHOST_TRY_ASSIGN(state.snapshot,
                      pin_past(engine, router, *state.moment, state.space, state.is_tracked, keys));
    state.moment.reset();
  }
  if (!router.is_enabled() || state.space != 0 || !keys.empty()) return OwnershipRef();
  KVHOST_TRY(router.check_not_held());
  return router.load(engine, state.snapshot.get(), false);
}

}  // namespace kvhost::host
