// The history as watchers see it. The batches with which a move copies and deletes keys are hidden,
// and a change of the shard's slots ends every watch, because keys then come or go without events.
//
// Threads:   any.
#pragma once

#include "watch/change_source.hpp"

namespace kvhost::host {

// Like ChangeSource::read().
Status read_visible_changes(const ChangeSource& source, uint64_t version,
                            engine::ChangeHistory::Page& page, bool may_block);

}  // namespace kvhost::host
