// Shows a test tree to the author of a policy, so that the file numbers in a finding make sense.
//
// Threads:   any; a pure function.
#pragma once

#include <cstdint>
#include <span>
#include <string>

#include "kvhost/testing/test_tree.hpp"

namespace kvhost::conformance {

// Returns indented lines, each preceded by a line break. It marks `inputs`, which are those of a
// job. Of a large tree, it shows only the newest runs and the first files of each.
std::string tree_text(const testing::TestTree& tree, std::span<const uint64_t> inputs = {});

}  // namespace kvhost::conformance
