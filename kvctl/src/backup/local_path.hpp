// Keeps a command that works only on local files from taking a remote for a file's name.
//
// Threads:   any.
// Errors:    INVALID_ARGUMENT. The message does not repeat the path, which may hold a secret.
#pragma once

#include <filesystem>
#include <string>

#include "remote/rclone.hpp"

namespace kvhost::kvctl {

// Whether rclone knows the NAME of "NAME:PATH".
inline bool is_known_remote(const std::string& path) {
  const auto rclone = backup::Rclone::find({path}, {});
  return rclone && rclone->has_remote(path.substr(0, path.find(':'))).value_or(false);
}

// Refuses URLs, scp's forms and rclone's remotes. Other names may contain a colon.
inline Status check_is_local(const std::string& path, const std::string& what) {
  const std::size_t colon = path.find(':', 1);
  if (colon >= path.find('/')) return {};
  if (path.compare(colon, 3, "://") == 0) {
    return {StatusCode::INVALID_ARGUMENT, what + " must be a local path, but it is a URL"};
  }
  if (std::error_code ignored; std::filesystem::exists(path, ignored)) return {};
  const bool has_remote_form = path[0] == ':' || path[colon + 1] == '/' || path.find('@') < colon;
  if (!has_remote_form && !is_known_remote(path)) return {};
  return {StatusCode::INVALID_ARGUMENT,
          what +
              " must be a local path, but it looks like a remote; only backups can be on a "
              "remote, and a local path with a colon needs a directory before it, such as ./"};
}

}  // namespace kvhost::kvctl
