// DATA_DIR/SECTION: the [replication] section with which a member of a cluster last ran. It keeps a
// member in its cluster when it restarts between the edit of its file and the change of strategy.
//
// Threads:   the control thread.
// Lifetime:  nothing is retained.
// Errors:    CONFIG_ERROR if the saved section is needed and cannot be used.
// Format:    docs/formats/strategy-change.md
#pragma once

#include <string>
#include <vector>

#include "node/node_plan.hpp"

namespace kvhost::host {

// `peers` are the replication addresses of the members that may outlive this process.
// `was_follower` says that it is stopping while one of them leads.
std::string encode_section(const std::string& strategy, const ComponentSettings& section,
                           const std::vector<std::string>& peers, bool was_follower);

// Connects to the address. A peer that cannot be reached may still run, so only a refusal counts.
bool has_peer_stopped(const std::string& peer);

// Whether the operator has written a plugin's name, or "none", into the section.
bool names_a_strategy(const ComponentSettings& section);

// If the configuration names another strategy, and converting the data would lose writes or split
// the cluster, puts the saved section into `parts` and adds a warning.
Status prefer_saved_section(NodeParts& parts, Diagnostics& diagnostics);

}  // namespace kvhost::host
