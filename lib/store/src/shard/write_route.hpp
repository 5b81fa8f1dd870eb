// What a write touches, and whether an ownership record lets it pass.
//
// Threads:   values.
#pragma once

#include <cstdint>
#include <optional>

#include "request/request_checks.hpp"
#include "shard/router.hpp"

namespace kvhost::host {

struct WriteRoute {
  std::optional<uint16_t> slot{};  // of its keys in space 0
  bool deletes_range = false;      // in space 0
  bool uses_other_space = false;
  // The number of writes in a shared batch, or 0. `admitted_by` serves their slots and holds none.
  // See OutcomeHandler::on_split().
  uint64_t parts = 0;
  OwnershipRef admitted_by{};
  uint64_t place = 0;  // in the gate's order of arrival; 0 until the gate has seen the write

  // Fails for keys of several slots. With KVH_CALL_COMBINED that failure is WRONG_SHARD, which
  // makes the caller repeat its requests one by one: a move could give them different outcomes.
  static Result<WriteRoute> of(const kvh_call& call, const WriteInput& input);

  // Writes that touch only the keys of services need no fence.
  bool is_fenced() const { return slot || parts != 0 || deletes_range || uses_other_space; }
  // Whether a move makes the write wait.
  bool is_held_by(const OwnershipState& state) const;
  // Why the write cannot be executed by this group. Requires that it is not held.
  Status check(Router& router, engine::Engine& engine, const OwnershipState& state) const;
  // Refuses early what check() would refuse later, and sets `admitted_by`.
  Status admit(Router& router, engine::Engine& engine);
};

}  // namespace kvhost::host
