// Runs rclone for one remote. Credentials reach it only through the environment and its own
// configuration file, never through arguments.
//
// Threads:   any; run() blocks.
// Errors:    NOT_SUPPORTED if rclone is not installed, CANCELLED, and IO_ERROR with rclone's last
//            message. The reason kNoSuchFolder marks a missing folder or bucket.
#pragma once

#include <chrono>
#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "kvhost/child_process.hpp"
#include "remote/rclone_environment.hpp"

namespace kvhost::backup {

inline constexpr std::string_view kNoSuchFolder = "no-such-folder";

struct RcloneSettings {
  // How long one request may make no progress.
  std::chrono::milliseconds timeout = std::chrono::minutes(1);
  // See run_child().
  std::function<bool()> is_cancelled = [] { return false; };
};

class Rclone {
 public:
  static Result<Rclone> find(const RemotePath& remote, RcloneSettings settings);

  // Returns the standard output. `action` completes the sentence "cannot …".
  Result<std::string> run(const std::string& action, std::vector<std::string> arguments,
                          const OutputSink& sink = {}) const;
  // Whether rclone's configuration or the environment defines a remote with this name.
  Result<bool> has_remote(const std::string& name) const;
  Result<Storage> storage() const;

 private:
  Rclone() = default;
  Result<boost::json::value> configuration() const;
  Result<std::string> run_with(const Variables& variables, const std::string& action,
                               std::vector<std::string> arguments,
                               const OutputSink& sink = {}) const;

  RemotePath remote_;
  std::string program_;
  Variables variables_;
  std::function<bool()> is_cancelled_;
};

}  // namespace kvhost::backup
