// A copy of a library in memory. If a process maps a library's own file, overwriting that file
// crashes the process. A mapping of the copy is safe.
//
// Threads:   a value.
// Lifetime:  a mapping outlives the object.
// Errors:    IO_ERROR.
#pragma once

#include <sys/mman.h>
#include <unistd.h>

#include <cerrno>
#include <string>
#include <string_view>
#include <system_error>

#include "kvhost/listen.hpp"

namespace kvhost {

class PrivateCopy {
 public:
  // `name` appears in /proc/PID/maps.
  static Result<PrivateCopy> of(const std::string& name, std::string_view bytes) {
    PrivateCopy copy;
    copy.file_.reset(::memfd_create(name.substr(0, 200).c_str(), MFD_CLOEXEC));
    while (copy.file_.is_open() && !bytes.empty()) {
      const ssize_t written = ::write(copy.file_.get(), bytes.data(), bytes.size());
      if (written < 0 && errno != EINTR) break;
      if (written > 0) bytes.remove_prefix(static_cast<std::size_t>(written));
    }
    if (copy.file_.is_open() && bytes.empty()) return copy;
    return Status(StatusCode::IO_ERROR, "cannot copy " + name + " into memory: " +
                                            std::generic_category().message(errno));
  }

  // Valid while the object lives. The dynamic loader remembers names, and a later copy can get the
  // same one, so keep the object or load it through a link with a unique name.
  std::string path() const { return "/proc/self/fd/" + std::to_string(file_.get()); }

 private:
  ScopedFd file_;
};

}  // namespace kvhost
