// Checks that a plugin will be able to write to a directory. Call it in create(), so that
// `kvhost --check-config` and `kvctl cluster change-strategy` find a wrong path before a start
// does.
//
// Threads:   any. It blocks for the file system.
// Errors:    an errno, or IO_ERROR.
#pragma once

#include <unistd.h>

#include <cerrno>
#include <cstdlib>
#include <filesystem>
#include <string>
#include <system_error>

#include "kvhost/status.hpp"

namespace kvhost {

// Succeeds if the directory is writable, or is missing and can be created. It leaves nothing
// behind.
inline std::error_code check_writable_directory(const std::string& directory) {
  std::error_code error;
  std::filesystem::path existing = std::filesystem::absolute(directory, error);
  const std::filesystem::path whole = existing;
  while (::access(existing.c_str(), F_OK) != 0) {
    if (errno != ENOENT || existing == existing.parent_path())
      return {errno, std::generic_category()};
    if (std::filesystem::is_symlink(existing, error)) return {EEXIST, std::generic_category()};
    existing = existing.parent_path();
  }
  if (existing == whole) {
    const bool is_writable = ::access((existing / ".").c_str(), W_OK | X_OK) == 0;
    return {is_writable ? 0 : errno, std::generic_category()};
  }
  // Permissions do not show whether a file system such as /proc can create directories.
  std::string probe = existing / ".kvhost-probe-XXXXXX";
  if (::mkdtemp(probe.data()) == nullptr) return {errno, std::generic_category()};
  ::rmdir(probe.c_str());
  return {};
}

// The same as a result for create(), which "cannot write `what` to" the directory. Check this last:
// if only the user is the obstacle, `--check-config` shows the failure as a warning.
inline Status require_writable_directory(const std::string& directory, const std::string& what) {
  const std::error_code error = check_writable_directory(directory);
  if (!error) return {};
  const Status failure(StatusCode::IO_ERROR,
                       "cannot write " + what + " to " + directory + ": " + error.message());
  const bool is_denied =
      error == std::errc::permission_denied || error == std::errc::operation_not_permitted;
  return is_denied ? failure.with_reason(KVH_REASON_PERMISSION_DENIED) : failure;
}

}  // namespace kvhost
