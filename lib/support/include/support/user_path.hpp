// Paths as people write them, with "~" and environment variables.
//
// Threads:   any, provided that no thread changes the environment.
#pragma once

#include <string>

#include "kvhost/result.hpp"

namespace kvhost::support {

struct UserPath {
  std::string path;
  std::string warning{};  // set if the path was not expanded
};

// Expands only "${NAME}", and fails with INVALID_ARGUMENT if it is empty. "${HOSTNAME}" defaults to
// the machine's host name, here and in paths.
Result<std::string> expand_variables(const std::string& written);

// Expands a leading "~" or "~user", "${NAME}" and "$NAME". An unknown "~user" or "$NAME" stays as
// it is, because it may be a file's real name. Fails with INVALID_ARGUMENT if "${NAME}" is empty.
//
// Version 0.1.0 took all paths literally. So if the literal path, relative to `base`, names a file
// or a directory with content, the result is that path and a warning.
Result<UserPath> expand_path(const std::string& written, const std::string& base = ".");

}  // namespace kvhost::support
