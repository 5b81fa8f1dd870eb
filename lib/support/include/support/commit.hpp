// The commit that the programs were built from. cmake/Version.cmake generates the definition.
#pragma once

namespace kvhost::support {

// Returns " (commit 0123abcdef)", or an empty string if the source was not a git checkout.
const char* commit_suffix();

}  // namespace kvhost::support
