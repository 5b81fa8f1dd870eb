#include "shard/read_fence.hpp"

#include <utility>

#include "kvhost/detail/boundary.hpp"

namespace kvhost::host {

template <typename Keys, typename KeyOf>
Result<ReadFence::Verdict> ReadFence::evaluate(engine::Engine& engine, const Keys& keys,
                                               KeyOf key_of) const {
  if (space_ != 0) {
    KVHOST_TRY(state_->check_other_space());
    return Verdict::kPassed;
  }
  std::optional<uint16_t> first;
  std::optional<uint16_t> unserved;
  for (const auto& key : keys) {
    const uint16_t slot = key_slot(key_of(key));
    if (!first) first = slot;
    if (slot != *first && !is_combined_) return cross_slot_error(*first, slot);
    if (!state_->record.serves(slot)) unserved = slot;
  }
  if (!unserved) return Verdict::kPassed;
  if (is_combined_) return split_error();
  if (state_->is_in_transit(*unserved)) return Verdict::kHeld;
  return router_->redirect(engine, *state_, *unserved);
}

Status ReadFence::admit(engine::Engine& engine, std::span<const kvh_bytes> keys,
                        bool has_snapshot) {
  KVHOST_TRY(router_->check_not_held());
  state_ = router_->recent(engine);
  if (has_snapshot) return {};
  KVHOST_TRY_ASSIGN(const Verdict verdict,
                    evaluate(engine, keys, [](kvh_bytes key) { return detail::to_view(key); }));
  has_passed_ = verdict == Verdict::kPassed;
  return {};
}

// The record's versions only rise. If it has the same version before and after the keys were read,
// it also had that version in between.
Result<ReadFence::Verdict> ReadFence::confirm(engine::Engine& engine,
                                              const engine::Snapshot* snapshot,
                                              std::span<const engine::KeyRef> keys,
                                              bool memory_only) {
  KVHOST_TRY_ASSIGN(OwnershipRef after, router_->load(engine, snapshot, memory_only));
  if (after == nullptr) return Verdict::kRepeat;
  if (after->version != state_->version) {
    state_ = std::move(after);
    has_passed_ = false;
    if (snapshot == nullptr) return Verdict::kRepeat;
  }
  if (has_passed_) return Verdict::kPassed;
  KVHOST_TRY_ASSIGN(const Verdict verdict,
                    evaluate(engine, keys, [](const engine::KeyRef& ref) { return ref.key; }));
  if (verdict == Verdict::kHeld && snapshot != nullptr) return split_error();
  return verdict;
}

}  // namespace kvhost::host
