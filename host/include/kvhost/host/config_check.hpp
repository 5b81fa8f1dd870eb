// Checks a node's configuration without starting anything, as `kvhost --check-config` does.
//
// Threads:   any one; creates the components that the file names, which open nothing.
#pragma once

#include <string>
#include <vector>

namespace kvhost::host {

// Every mistake of the file, "node.toml:12:5: [engine] memory: …" each; none when it is sound.
std::vector<std::string> check_config_file(const std::string& path,
                                           std::vector<std::string>* warnings = nullptr);

}  // namespace kvhost::host
