// Reads the facts of a key in a tracked space.
//
// Threads:   any.
// Errors:    those of Engine::get().
#pragma once

#include <cstdint>
#include <optional>
#include <string_view>

#include "kvhost/engine/engine.hpp"
#include "kvhost/engine/side_records.hpp"

namespace kvhost::host {

constexpr bool is_tracked(const kvh_call& call) { return (call.flags & KVH_CALL_TRACKED) != 0; }

// Completes an entry that was read from `options.snapshot`. Returns false if that needs the disk
// and `options` forbid it.
inline Result<bool> add_facts(engine::Engine& engine, const engine::ReadOptions& options,
                              uint32_t space, std::string_view key, kvh_entry& entry) {
  entry.state_revision = options.snapshot->sequence();
  if (entry.lookup != KVH_LOOKUP_FOUND) return true;
  KVHOST_TRY_ASSIGN(const auto side, engine.get(options, engine::facts_space(space), key));
  entry.facts = engine::key_facts(entry.version, side.value.view());
  return side.outcome != engine::Lookup::kNeedsDisk;
}

}  // namespace kvhost::host
