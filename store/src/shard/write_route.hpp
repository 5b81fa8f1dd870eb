// What a write touches, and whether an ownership record lets it pass.
//
// Threads:   values.
#pragma once

#include <cstdint>
#include <vector>

#include "request/request_checks.hpp"
#include "shard/router.hpp"

namespace kvhost::host {

struct WriteRoute {
  std::vector<uint16_t> slots;  // of its keys in space 0; several only in a combined call
  bool deletes_range = false;   // in space 0
  bool uses_other_space = false;
  OwnershipRef admitted_by;

  // Fails for keys of several slots, unless the call is combined.
  static Result<WriteRoute> of(const kvh_call& call, const WriteInput& input);

  // Writes that touch only the keys of services need no fence.
  bool is_fenced() const { return !slots.empty() || deletes_range || uses_other_space; }
  // Whether a move makes the write wait.
  bool is_held_by(const OwnershipState& state) const;
  // Why the write cannot be executed by this group. Requires that it is not held.
  Status check(Router& router, engine::Engine& engine, const OwnershipState& state) const;
  // Refuses early what check() would refuse later, and sets `admitted_by`. It also refuses a
  // combined write to moving slots, whose parts may have different fates.
  Status admit(Router& router, engine::Engine& engine);
};

}  // namespace kvhost::host
