// The read fence of a sharded node: keys count as read only if the ownership record of the same
// state serves them.
//
// Threads:   one at a time.
// Errors:    WRONG_SHARD, and INVALID_ARGUMENT for keys of several slots.
#pragma once

#include <span>

#include "shard/router.hpp"

namespace kvhost::host {

class ReadFence {
 public:
  enum class Verdict : uint8_t {
    kPassed,
    kRepeat,  // the record has changed or needs the disk, so read the keys again
    kHeld,    // wait for the record after version()
  };

  ReadFence(Router& router, const kvh_call& call)
      : router_(&router), space_(call.space), is_combined_((call.flags & KVH_CALL_COMBINED) != 0) {}

  // Call it before the keys are read. It refuses early what belongs to another shard.
  Status admit(engine::Engine& engine, std::span<const kvh_bytes> keys, bool has_snapshot);
  // Call it after the keys were read, from `snapshot` if there is one.
  Result<Verdict> confirm(engine::Engine& engine, const engine::Snapshot* snapshot,
                          std::span<const engine::KeyRef> keys, bool memory_only);
  uint64_t version() const { return state_->version; }

 private:
  template <typename Keys, typename KeyOf>
  Result<Verdict> evaluate(engine::Engine& engine, const Keys& keys, KeyOf key_of) const;

  Router* router_;
  uint32_t space_;
  bool is_combined_;
  OwnershipRef state_;
  bool has_passed_ = false;  // state_ serves all keys
};

}  // namespace kvhost::host
