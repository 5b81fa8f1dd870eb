#include "private_file.hpp"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <cstdlib>
#include <filesystem>

#include "kvhost/listen.hpp"

namespace kvhost::kvctl {
namespace {

bool fill_private_file(int file, std::string_view content, const std::string& replaced) {
  while (!content.empty()) {
    const ssize_t written = ::write(file, content.data(), content.size());
    if (written < 0 && errno != EINTR) return false;
    if (written > 0) content.remove_prefix(static_cast<std::size_t>(written));
  }
  struct stat old {};
  // The node's user must still be able to read a file that root has edited.
  if (::stat(replaced.c_str(), &old) == 0 &&
      (::fchown(file, old.st_uid, old.st_gid) != 0 || ::fchmod(file, old.st_mode & 0777) != 0)) {
    return false;
  }
  return ::fsync(file) == 0;
}

}  // namespace

Status write_private_file(const std::string& path, std::string_view content) {
  std::string temporary = path + ".XXXXXX";
  const ScopedFd file(::mkostemp(temporary.data(), O_CLOEXEC));
  if (file.is_open() && fill_private_file(file.get(), content, path) &&
      ::rename(temporary.c_str(), path.c_str()) == 0) {
    const std::string parent = std::filesystem::absolute(path).parent_path();
    const ScopedFd directory(::open(parent.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
    if (::fsync(directory.get()) == 0) return {};
  }
  const std::string why = std::generic_category().message(errno);
  if (file.is_open()) ::unlink(temporary.c_str());
  return {StatusCode::IO_ERROR, "cannot write " + path + ": " + why};
}

}  // namespace kvhost::kvctl
