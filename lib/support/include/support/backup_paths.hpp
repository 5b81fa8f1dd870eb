// What the node and kvctl both know about the paths of backups.
//
// Threads:   any.
#pragma once

#include <algorithm>
#include <cctype>
#include <filesystem>
#include <string>

namespace kvhost::support {

// The modification time of this file in [node] backup_dir is the time of the last backup.
inline constexpr const char* kBackupStamp = ".last-backup";
// An empty file in a checkpoint, until a node has started on it.
inline constexpr const char* kCheckpointMark = ".checkpoint";

// Whether a part of `path` is a URL's scheme. That includes "/etc/kvhost/s3:/bucket", which is
// what a path option makes of "s3://bucket".
inline bool has_url_part(const std::filesystem::path& path) {
  return std::ranges::any_of(path, [](const std::filesystem::path& part) {
    const std::string& name = part.native();
    return name.ends_with(':') && std::isalpha(static_cast<unsigned char>(name.front())) != 0;
  });
}

}  // namespace kvhost::support
