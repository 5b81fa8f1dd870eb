// Adds to a page of changes what only the preceding states know: the values that the changes
// replaced, and for a tracked watch, which keys each delete has removed.
//
// Threads:   the page loader's; it reads from the disk.
// Errors:    COMPACTED, with the version to start from in `page.version`; TOO_LARGE if one batch
//            needs more than `max_batch_bytes`.
#pragma once

#include <cstdint>
#include <deque>
#include <string>
#include <vector>

#include "kvhost/engine/engine.hpp"
#include "watch/watcher.hpp"

namespace kvhost::host {

struct PreviousValues {
  std::vector<PreviousValue> values;  // one for each change of the page
  std::deque<std::string> keys;       // of the deletes that replace range deletes
};

// It may end the page early, after a whole batch.
Status load_previous_values(engine::Engine& engine, const Watcher& watcher,
                            uint64_t max_batch_bytes, engine::ChangeHistory::Page& page,
                            PreviousValues& previous);

}  // namespace kvhost::host
