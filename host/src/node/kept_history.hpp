// Protects the history of a node whose configuration omits the retention. The default is 0s, so a
// forgotten line or a forgotten --config would otherwise delete the history.
//
// Threads:   any, before the engine opens.
// Lifetime:  it keeps none of its arguments.
// Errors:    those of reading the data directory.
#pragma once

#include "config/node_settings.hpp"
#include "kvhost/engine/options.hpp"
#include "logging/log.hpp"

namespace kvhost::host {

// If the data has a history and no retention is given, changes `options` to keep it, and warns.
Status keep_unconfigured_history(const NodeSettings& settings, engine::Options& options,
                                 ComponentLog& log);

}  // namespace kvhost::host
