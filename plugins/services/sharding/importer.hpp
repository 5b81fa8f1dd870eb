// The target's side of a move. It executes the steps that the source's mover sends.
//
// 1. A step is one batch, on condition of the ownership record and of the cursor that the mover
// last
//    saw. A late or repeated step therefore fails.
// 2. The import is complete when no range is left to copy and the cursor has reached the freeze.
// 3. The target never ends an import by its own decision.
//
// Threads:   any that may block.
// Errors:    CONFLICT for a step of another move, and CONDITION_FAILED for an outdated one.
#pragma once

#include <string_view>

#include "group.hpp"

namespace kvhost::sharding {

// `op` is import, restart, copy, seal or activate.
Result<ImportState> run_import_step(const Group& group, std::string_view op, ImportStep step);

}  // namespace kvhost::sharding
