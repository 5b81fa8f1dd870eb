#include "shard/router.hpp"

#include <utility>

namespace kvhost::host {

Status OwnershipState::check_other_space() const {
  if (record.has_other_spaces) return {};
  return {StatusCode::NOT_SUPPORTED, "a sharded cluster has only key space 0"};
}

Status OwnershipState::check_active() const {
  if (record.is_suspended) {
    return {StatusCode::WRONG_SHARD, "the shard " + record.shard +
                                         " is suspended, because it is restored, replaced or older "
                                         "than a move; see `kvctl shard status`"};
  }
  if (!record.first_group.empty() || !record.slots.empty()) return {};
  return {StatusCode::WRONG_SHARD, "the shard " + record.shard +
                                       " has not joined its cluster yet; see `kvctl shard status`"};
}

Status cross_slot_error(uint16_t slot, uint16_t other) {
  return {StatusCode::INVALID_ARGUMENT,
          "the keys of one request must have the same slot, but these have the slots " +
              std::to_string(slot) + " and " + std::to_string(other) +
              "; send separate requests, or give the keys one hash tag, as in {user1}:name"};
}

Status split_error() { return {StatusCode::WRONG_SHARD, "a slot has moved to another shard"}; }

void Router::enable(std::string_view shard, bool serves_all) {
  auto initial = std::make_shared<OwnershipState>();
  initial->record.shard = shard;
  if (serves_all) initial->record.slots = SlotSet::all();
  initial->record.has_other_spaces = serves_all;
  const std::lock_guard lock(mutex_);
  has_released_service_ = true;
  map_version_ = 0;
  if (is_enabled()) return;
  state_ = initial_ = std::move(initial);
  is_enabled_.store(true, std::memory_order_release);
}

Status Router::refresh(engine::Engine& engine) {
  KVHOST_TRY_ASSIGN(const OwnershipRef state, load(engine, nullptr, false));
  if (state->version == 0) return {};
  is_enabled_.store(true, std::memory_order_release);
  return load_map(engine, false).status();
}

Result<OwnershipRef> Router::load(engine::Engine& engine, const engine::Snapshot* snapshot,
                                  bool memory_only) {
  const uint64_t sequence = snapshot != nullptr ? snapshot->sequence() : engine.last_sequence();
  std::unique_lock lock(mutex_);
  if (sequence == checked_sequence_) return state_;
  lock.unlock();
  KVHOST_TRY_ASSIGN(const engine::GetResult got,
                    engine.get({snapshot, memory_only}, KVH_SERVICE_SPACE, shard_keys::kOwnership));
  if (got.outcome == engine::Lookup::kNeedsDisk) return OwnershipRef();
  lock.lock();
  OwnershipRef state = got.found() ? state_ : initial_;
  if (state->version != got.version) {
    KVHOST_TRY_ASSIGN(Ownership record,
                      decode_shard_record<Ownership>(got.value.view(), "ownership record"));
    state = std::make_shared<OwnershipState>(OwnershipState{got.version, std::move(record)});
  }
  if (snapshot == nullptr) {
    state_ = state;
    checked_sequence_ = sequence;
  }
  return state;
}

OwnershipRef Router::recent(engine::Engine& engine) {
  Result<OwnershipRef> state = load(engine, nullptr, true);
  return state && *state != nullptr ? std::move(*state) : cached();
}

OwnershipRef Router::cached() const {
  const std::lock_guard lock(mutex_);
  return state_;
}

Result<Router::MapRef> Router::load_map(engine::Engine& engine, bool memory_only) {
  KVHOST_TRY_ASSIGN(const engine::GetResult got,
                    engine.get({nullptr, memory_only}, KVH_SERVICE_SPACE, shard_keys::kMap));
  const std::lock_guard lock(mutex_);
  if (got.found() && got.version != map_version_) {
    KVHOST_TRY_ASSIGN(ShardMap map, decode_shard_record<ShardMap>(got.value.view(), "shard map"));
    // The addresses in a restored map may lead to the live cluster.
    if (!has_released_service_ && got.version < engine.identity().first_sequence) {
      for (Shard& shard : map.shards) shard.nodes.clear();
    }
    map_ = std::make_shared<ShardMap>(std::move(map));
    map_version_ = got.version;
  }
  return map_;
}

Status Router::redirect(engine::Engine& engine, const OwnershipState& state, uint16_t slot) {
  const Ownership& own = state.record;
  KVHOST_TRY_ASSIGN(const MapRef map, load_map(engine, true));
  const Shard* owner = map->owner_of(slot);
  // The map learns of a move after the groups that made it.
  if (owner != nullptr && owner->id == own.shard) {
    owner = own.moving.contains(slot) && !own.is_suspended ? map->find(own.peer) : nullptr;
  }
  if (owner != nullptr && !owner->nodes.empty()) {
    return ShardRedirect::to(slot, owner->id, owner->nodes.front());
  }
  KVHOST_TRY(state.check_active());
  return {StatusCode::WRONG_SHARD, "no shard is known to serve slot " + std::to_string(slot) +
                                       " yet; see `kvctl shard status`"};
}

Result<ShardView> Router::view(engine::Engine& engine) {
  KVHOST_TRY_ASSIGN(const MapRef map, load_map(engine, false));
  KVHOST_TRY_ASSIGN(const OwnershipRef state, load(engine, nullptr, false));
  ShardView view{state->version, state->record, *map};
  const Ownership& own = view.ownership;
  const Shard* const self = view.map.find(own.shard);
  if (!view.map.has_member(own) || own.is_suspended) return view;
  if (own.stage != MoveStage::kReleased) {
    view.map.assign((self->slots & own.moving) - own.slots, own.peer);
  }
  view.map.assign(own.slots, own.shard);
  return view;
}

void Router::set_hold(std::string_view reason) {
  const std::lock_guard lock(mutex_);
  if (std::exchange(has_released_service_, false)) map_version_ = 0;
  hold_reason_ = reason;
  is_held_.store(!reason.empty(), std::memory_order_release);
}

Status Router::check_unsharded(std::string_view features) const {
  if (!is_enabled()) return {};
  return {StatusCode::NOT_SUPPORTED, "a sharded node does not support " + std::string(features) +
                                         "; use a cluster without the service `sharding`"};
}

Status Router::check_not_held() const {
  if (!is_held_.load(std::memory_order_acquire)) return {};
  const std::lock_guard lock(mutex_);
  return hold_reason_.empty() ? Status() : Status(StatusCode::WRONG_SHARD, hold_reason_);
}

void Router::set_note(std::string_view json) {
  const std::lock_guard lock(mutex_);
  note_ = json;
}

std::string Router::note() const {
  const std::lock_guard lock(mutex_);
  return note_;
}

}  // namespace kvhost::host
