#include "kvhost/engine/path_watch.hpp"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <utility>

#include "file/anchored_path.hpp"
#include "file/posix_file.hpp"

namespace kvhost::engine {
namespace {

// The loss of a single watched file needs no restore, because the memtable still has its data.
Status loss(int fd, std::string text) {
  text += " while it was in use";
  struct stat held {};
  if (::fstat(fd, &held) == 0 && S_ISDIR(held.st_mode)) {
    text += " (if you cannot put it back, restore a backup or replace the member)";
  }
  return {StatusCode::IO_ERROR, std::move(text)};
}

}  // namespace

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
    return loss(fd_, path_ + " was removed or renamed");
  }
  struct stat held {};
  if (::fstat(fd_, &held) == 0 && held.st_dev == named.st_dev && held.st_ino == named.st_ino) {
    return Status::ok();
  }
  return loss(fd_, path_ + " was replaced");
}

}  // namespace kvhost::engine
