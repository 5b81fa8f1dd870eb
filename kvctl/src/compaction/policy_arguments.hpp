// Reads the policies that the arguments of `compaction compare` name.
//
// Threads:   one.
// Errors:    usage errors, and those of reading a plugin's manifest. It runs no code of a plugin.
#pragma once

#include <vector>

#include "compaction/comparison.hpp"
#include "invocation.hpp"

namespace kvhost::kvctl {

// An argument is NAME, FILE.so or FILE.so:NAME. An inline table of options may follow it, in the
// same argument or in the next. Without arguments, it returns all installed policies.
Result<std::vector<ComparedPolicy>> policies_to_compare(Invocation& call,
                                                        const host::OfflinePolicies& plugins);

}  // namespace kvhost::kvctl
