// Finds what keeps a node's data from being encrypted with the preferred key.
//
// Threads:   any.
#pragma once

#include <string>
#include <vector>

#include "diagnosis/findings.hpp"

namespace kvhost::support {

// What to do while some data has another key than the write key.
std::string key_change_advice(const EncryptionSummary& summary);

// Returns nothing for a node that has never had a key.
std::vector<Finding> examine_encryption(const NodeStatus& status);

}  // namespace kvhost::support
