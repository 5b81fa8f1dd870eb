#include "shard/write_route.hpp"

#include "kvhost/detail/boundary.hpp"

namespace kvhost::host {

Result<WriteRoute> WriteRoute::of(const kvh_call& call, const WriteInput& input) {
  const auto refuse = [](const std::string& feature) {
    return Status(StatusCode::NOT_SUPPORTED, "a sharded node does not support " + feature);
  };
  if ((call.flags & KVH_CALL_TRACKED) != 0) return refuse("tracked key spaces");
  WriteRoute route;
  std::optional<uint16_t> other_slot;
  const auto add_key = [&](uint32_t word, kvh_bytes key) {
    const uint32_t space = space_of(word, call.space);
    route.uses_other_space = route.uses_other_space || (space != 0 && space < kClientSpaces);
    if (space != 0) return;
    const uint16_t slot = key_slot(detail::to_view(key));
    if (!route.slot) route.slot = slot;
    if (slot != route.slot && !other_slot) other_slot = slot;
  };
  for (uint64_t i = 0; i < input.op_count; ++i) {
    const kvh_op op = input.op(i);
    if ((op.flags & KVH_OP_LEASED) != 0) return refuse("leases");
    if (op.type != KVH_OP_DELETE_RANGE) {
      add_key(op.flags, op.key);
    } else if (space_of(op.flags, call.space) == 0) {
      route.deletes_range = true;
    }
  }
  for (uint64_t i = 0; i < input.condition_count; ++i) {
    const kvh_condition condition = input.condition(i);
    if (compares_range(condition)) return refuse("comparisons over ranges");
    add_key(condition.type, condition.key);
  }
  if (!route.slot || !other_slot) return route;
  if ((call.flags & KVH_CALL_COMBINED) != 0) return split_error();
  return cross_slot_error(*route.slot, *other_slot);
}

bool WriteRoute::is_held_by(const OwnershipState& state) const {
  const Ownership& own = state.record;
  if (own.stage == MoveStage::kSealed) return deletes_range;
  if (own.stage != MoveStage::kFrozen && own.stage != MoveStage::kReleased) return false;
  return deletes_range || (slot && own.moving.contains(*slot));
}

Status WriteRoute::check(Router& router, engine::Engine& engine,
                         const OwnershipState& state) const {
  if (slot && !state.record.serves(*slot)) return router.redirect(engine, state, *slot);
  if (uses_other_space) KVHOST_TRY(state.check_other_space());
  return state.check_active();
}

Status WriteRoute::admit(Router& router, engine::Engine& engine) {
  if (is_fenced()) KVHOST_TRY(router.check_not_held());
  admitted_by = router.recent(engine);
  return !is_fenced() || is_held_by(*admitted_by) ? Status() : check(router, engine, *admitted_by);
}

}  // namespace kvhost::host
