#include "file/posix_error.hpp"

#include <cerrno>
#include <system_error>

namespace kvhost::engine {

Status posix_error(std::string_view path, std::string_view call, int error) {
  const bool full = error == ENOSPC || error == EDQUOT;
  std::string message(path);
  message.append(": ").append(call).append(": ");
  message += std::generic_category().message(error) + " (errno " + std::to_string(error) + ")";
  if (full) return Status(StatusCode::NO_SPACE, std::move(message)).with(KVH_DETAIL_PATH, path);
  // Nothing is wrong with the disk: the process or the machine has no descriptor left for now.
  if (error == EMFILE || error == ENFILE) {
    return {StatusCode::OVERLOADED,
            message + "; if this persists, raise the limit on open files (ulimit -n)"};
  }
  if (error == EACCES || error == EPERM) {
    message += "; give the user that runs this process access to it";
  }
  if (error == EIO) message += "; check the disk and the kernel log";
  return Status(StatusCode::IO_ERROR, std::move(message)).with(KVH_DETAIL_PATH, path);
}

}  // namespace kvhost::engine
