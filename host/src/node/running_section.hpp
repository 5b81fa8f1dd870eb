// Converts between the host's [replication] section and the copy that a member saves.
//
// Threads:   the control thread.
// Lifetime:  nothing is retained.
// Errors:    CONFIG_ERROR if the saved section is needed and cannot be used.
#pragma once

#include "kvhost/datadir/saved_section.hpp"
#include "node/node_plan.hpp"

namespace kvhost::host {

SectionText text_of_section(const ComponentSettings& section);

// Whether the operator has written a plugin's name, or "none", into the section.
bool names_a_strategy(const ComponentSettings& section);

// If the configuration names another strategy, and converting the data would lose writes or split
// the cluster, puts the saved section into `parts` and adds a warning.
Status prefer_saved_section(NodeParts& parts, Diagnostics& diagnostics);

}  // namespace kvhost::host
