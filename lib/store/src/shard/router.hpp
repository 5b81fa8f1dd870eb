// Knows which slots this node's group serves, and where the others are. It reads the ownership
// record and the map from the engine, and caches their decoded forms.
//
// Threads:   any. On a node that is not sharded, only is_enabled() is called for a request.
// Errors:    those of the engine, and of decoding a record.
#pragma once

#include <atomic>
#include <memory>
#include <mutex>
#include <string>
#include <string_view>

#include "kvhost/engine/engine.hpp"
#include "kvhost/shard_map.hpp"

namespace kvhost::host {

struct OwnershipState {
  uint64_t version = 0;  // 0 until the group has a record
  Ownership record;

  // The slot has left this group, but its new owner does not serve it yet.
  bool is_in_transit(uint32_t slot) const {
    return record.stage == MoveStage::kReleased && record.moving.contains(slot);
  }
  // Fails for the spaces 1 to 15, unless the group had keys in them before it became a shard.
  Status check_other_space() const;
  // Fails if the group has not joined its cluster, or is suspended.
  Status check_active() const;
};
using OwnershipRef = std::shared_ptr<const OwnershipState>;

Status cross_slot_error(uint16_t slot, uint16_t other);
// The answer to a combined call that must be split.
Status split_error();

class Router {
 public:
  bool is_enabled() const { return is_enabled_.load(std::memory_order_acquire); }
  // NOT_SUPPORTED on a sharded node, which has no `features`.
  Status check_unsharded(std::string_view features) const;
  // See kvh_shard.enable.
  void enable(std::string_view shard, bool serves_all);
  // Refreshes the caches, and enables routing if the data has an ownership record. It may block.
  Status refresh(engine::Engine& engine);

  // The record in `snapshot`, or else in the newest state. Null if it needs the disk and may not.
  Result<OwnershipRef> load(engine::Engine& engine, const engine::Snapshot* snapshot,
                            bool memory_only);
  // The newest record that is known without the disk.
  OwnershipRef recent(engine::Engine& engine);
  OwnershipRef cached() const;

  // WRONG_SHARD for a slot that `state` does not serve. It does not block.
  Status redirect(engine::Engine& engine, const OwnershipState& state, uint16_t slot);
  Result<ShardView> view(engine::Engine& engine);

  // See kvh_shard.set_hold.
  void set_hold(std::string_view reason);
  Status check_not_held() const;

  void set_note(std::string_view json);
  std::string note() const;

 private:
  using MapRef = std::shared_ptr<const ShardMap>;

  // Returns the cached map if it would need the disk and may not.
  Result<MapRef> load_map(engine::Engine& engine, bool memory_only);

  std::atomic<bool> is_enabled_{false};
  std::atomic<bool> is_held_{false};
  mutable std::mutex mutex_;
  std::string hold_reason_;
  // The service of 0.2.0 sets no hold, and does not rewrite a restored map.
  bool has_released_service_ = false;
  OwnershipRef initial_ = std::make_shared<OwnershipState>();  // applies while there is no record
  OwnershipRef state_ = initial_;
  uint64_t checked_sequence_ = UINT64_MAX;  // state_ is current while the engine is here
  MapRef map_ = std::make_shared<ShardMap>();
  uint64_t map_version_ = 0;
  std::string note_;
};

}  // namespace kvhost::host
