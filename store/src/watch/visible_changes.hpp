// The history as watchers see it. The batches with which a move copies and deletes keys are hidden,
// and a change of the shard's slots ends every watch, because keys then come or go without events.
//
// Threads:   any.
#pragma once

#include "kvhost/engine/change_history.hpp"

namespace kvhost::host {

// Like ChangeHistory::read(). After COMPACTED, a new watch can start from page.version.
Status read_visible_changes(const engine::ChangeHistory& history, uint64_t version,
                            engine::ChangeHistory::Page& page);

}  // namespace kvhost::host
