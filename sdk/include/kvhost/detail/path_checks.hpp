// Recognizes paths that do not lead where the operator expects.
//
// Threads:   any, while nothing changes the process's environment.
// Errors:    INVALID_ARGUMENT.
#pragma once

#include <unistd.h>

#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <string>
#include <string_view>

#include "kvhost/status.hpp"

namespace kvhost::detail {

// True for "before-12:30", and false for the remotes "nas01:2026" and "root@10.0.0.12:22".
inline bool is_colon_of_time(std::string_view path, std::size_t colon) {
  const auto is_digit = [path](std::size_t at) {
    return at < path.size() && path[at] >= '0' && path[at] <= '9';
  };
  return is_digit(colon - 2) && is_digit(colon - 1) && is_digit(colon + 1) && is_digit(colon + 2) &&
         !is_digit(colon + 3) && path.find('@') > colon;
}

// With PrivateTmp=yes, systemd mounts folders named systemd-private-… on /tmp and /var/tmp, and
// deletes them when the service stops. That is no loss for a process that some other service has
// started, such as a test.
inline Status check_outlives_service(const std::string& path) {
  const char* const service = std::getenv("SYSTEMD_EXEC_PID");
  if (path.empty() || (service != nullptr && service != std::to_string(::getpid()))) return {};
  std::error_code ignored;  // using the path reports it
  const std::string real = std::filesystem::weakly_canonical(path, ignored).string() + "/";
  std::string private_mount;
  std::ifstream mounts("/proc/self/mountinfo");
  // A later mount covers an earlier one.
  for (std::string other, root, point; mounts >> other >> other >> other >> root >> point;
       std::getline(mounts, other)) {
    if (!real.starts_with(point + "/")) continue;
    private_mount = root.find("/systemd-private-") == std::string::npos ? "" : point;
  }
  if (private_mount.empty()) return {};
  return {StatusCode::INVALID_ARGUMENT,
          "systemd deletes this service's private " + private_mount +
              " whenever the service stops (PrivateTmp=yes); choose another directory, and allow "
              "it with ReadWritePaths="};
}

}  // namespace kvhost::detail
