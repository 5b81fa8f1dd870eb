// Whole files and small directory trees: removing, linking, copying.
//
// Threads:   any, for different paths.
// Errors:    those of the FileSystem.
#pragma once

#include <string>

#include "kvhost/engine/file_system.hpp"

namespace kvhost::engine {

// "." and "/" where there is no other.
std::string parent_directory(std::string_view path);

// Where `path` is made before it gets its name: ".NAME.unfinished" beside it. Nothing else has such
// a name, so what a killed attempt left there may be removed.
std::string unfinished_path(std::string path);

// Whether a file system creates `name` at the root of a volume, which still counts as empty.
bool is_volume_entry(std::string_view name);

// Removes a directory with all it holds; one that is not there is fine.
// A symbolic link is removed and never followed.
Status remove_file_tree(FileSystem& files, const std::string& directory);

// Copies the bytes of `from` to the new file `to` and syncs it; the directory is the caller's.
Status copy_file(FileSystem& files, const std::string& from, const std::string& to);

// A hard link where the file system allows one, else a synced copy.
Status link_or_copy(FileSystem& files, const std::string& from, const std::string& to);

}  // namespace kvhost::engine
