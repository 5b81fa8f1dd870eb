#include "offline/data_owner.hpp"

#include <dirent.h>
#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <memory>
#include <system_error>

#include "kvhost/result.hpp"
#include "real_path.hpp"

namespace kvhost::kvctl {

namespace {

struct CloseDirectory {
  void operator()(DIR* stream) const { ::closedir(stream); }
};

Status failed(const std::string& path, const char* call) {
  return {StatusCode::IO_ERROR, path + ": " + call + ": " + std::generic_category().message(errno)};
}

// Goes by descriptors and follows no symlink, and a folder is given away after what is in it:
// whoever may write beside it cannot have files elsewhere given to him.
Status give(int above, const char* name, const std::string& path, const struct stat& like) {
  const int fd = ::openat(above, name, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
  if (fd < 0) {
    if (errno != ENOTDIR && errno != ELOOP) return failed(path, "open");
    const int given = ::fchownat(above, name, like.st_uid, like.st_gid, AT_SYMLINK_NOFOLLOW);
    return given == 0 ? Status() : failed(path, "chown");
  }
  const std::unique_ptr<DIR, CloseDirectory> folder(::fdopendir(fd));
  if (!folder) {
    const Status failure = failed(path, "fdopendir");
    ::close(fd);
    return failure;
  }
  while (const dirent* const entry = ::readdir(folder.get())) {
    const std::string inner = entry->d_name;
    // The last is the file system's own.
    if (inner == "." || inner == ".." || inner == "lost+found") continue;
    KVHOST_TRY(give(fd, inner.c_str(), path + "/" + inner, like));
  }
  return ::fchown(fd, like.st_uid, like.st_gid) == 0 ? Status() : failed(path, "chown");
}

}  // namespace

Status give_to_owner_of(const std::string& like, const std::string& path) {
  if (::geteuid() != 0) return {};
  struct stat facts {};
  if (::stat(like.c_str(), &facts) != 0) return failed(like, "stat");
  KVHOST_TRY_ASSIGN(const std::string real, real_path(path));
  return give(AT_FDCWD, real.c_str(), real, facts);
}

}  // namespace kvhost::kvctl
