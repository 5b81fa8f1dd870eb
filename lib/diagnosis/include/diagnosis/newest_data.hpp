// Names the member from which a cluster that has lost its quorum should be recovered.
//
// Threads:   any.
// Errors:    none.
#pragma once

#include <optional>
#include <vector>

#include "diagnosis/findings.hpp"

namespace kvhost::support {

// `nodes` are all that answer. Returns none while the cluster has a quorum.
std::optional<Finding> newest_data(const std::vector<NodeStatus>& nodes);

}  // namespace kvhost::support
