#include "kvhost/engine/path_watch.hpp"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <utility>

#include "file/anchored_path.hpp"
#include "file/posix_file.hpp"

namespace kvhost::engine {

PathWatch::PathWatch(std::string path)
    : path_(anchored_path(nullptr, std::move(path))),
      fd_(Descriptor::open(path_, O_PATH).release()) {}

PathWatch::~PathWatch() {
  if (fd_ >= 0) ::close(fd_);
}

Status PathWatch::check() {
  if (fd_ < 0) {
    fd_ = Descriptor::open(path_, O_PATH).release();
    return Status::ok();
  }
  struct stat named {};
  if (::stat(path_.c_str(), &named) != 0) {
    // Other failures are reported by the writes that they affect.
    if (errno != ENOENT && errno != ENOTDIR && errno != ESTALE) return Status::ok();
    return {StatusCode::IO_ERROR, path_ + " was removed or renamed while it was in use"};
  }
  struct stat held {};
  if (::fstat(fd_, &held) == 0 && held.st_dev == named.st_dev && held.st_ino == named.st_ino) {
    return Status::ok();
  }
  return {StatusCode::IO_ERROR, path_ + " was replaced while it was in use"};
}

}  // namespace kvhost::engine
