// Finds what keeps a node's data from being encrypted with the preferred key.
//
// Threads:   any.
#pragma once

#include <vector>

#include "diagnosis/findings.hpp"

namespace kvhost::support {

// Returns nothing for a node that has never had a key.
std::vector<Finding> examine_encryption(const NodeStatus& status);

}  // namespace kvhost::support
