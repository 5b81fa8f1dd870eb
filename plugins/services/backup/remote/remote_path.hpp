// Distinguishes rclone's remotes from local paths.
//
// Threads:   any.
// Errors:    INVALID_ARGUMENT. The message never repeats a text that may hold a secret.
#pragma once

#include <optional>
#include <string>
#include <utility>

#include "kvhost/result.hpp"

namespace kvhost::backup {

// "s3://bucket/path", or rclone's "NAME:path" or ":backend:path".
struct RemotePath {
  std::string text;

  bool is_s3_url() const { return text.starts_with("s3://"); }
  std::string for_rclone() const { return is_s3_url() ? ":s3:" + text.substr(5) : text; }
  RemotePath operator/(const std::string& name) const {
    const bool is_root = text.find(':', 1) == text.size() - 1;
    return {text + (is_root || text.ends_with('/') ? "" : "/") + name};
  }
  // The parent and the last part.
  Result<std::pair<RemotePath, std::string>> split() const;
};

// Returns nothing for a text that can only be a local path. As for rclone and scp, a colon before
// the first slash makes a path remote.
Result<std::optional<RemotePath>> parse_remote_path(const std::string& text);

// Whether a text of the form NAME:PATH is also plausible as a local path: its first part exists in
// the working directory, or the colon belongs to a time of day.
bool may_be_local(const std::string& text);

}  // namespace kvhost::backup
