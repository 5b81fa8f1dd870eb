// Makes a path independent of the working directory, which the program may change at any time.
// Every object that keeps a caller's path anchors it first.
//
// Threads:   any.
// Errors:    none. A path that cannot be used fails when it is used.
#pragma once

#include <string>

#include "kvhost/engine/file_system.hpp"

namespace kvhost::engine {

// A null `files` stands for the operating system's. The path stays as it is for a file system that
// does not contain the working directory, such as one in memory.
std::string anchored_path(FileSystem* files, std::string path);

}  // namespace kvhost::engine
