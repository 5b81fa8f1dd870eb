// Writes files that hold secrets or their hashes.
//
// Errors:    IO_ERROR with the path and the cause.
#pragma once

#include <string>
#include <string_view>

#include "kvhost/status.hpp"

namespace kvhost::kvctl {

// Creates or replaces the file atomically and durably. A new file gets the mode 0600, and a
// replaced one keeps its mode and owner.
Status write_private_file(const std::string& path, std::string_view content);

}  // namespace kvhost::kvctl
