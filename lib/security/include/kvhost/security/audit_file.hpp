// The open audit file, pipe or device. Every line that it writes begins at the start of a line.
//
// Threads:   one at a time.
// Lifetime:  owns its descriptor.
// Errors:    CONFIG_ERROR from check() and open(), and an errno from write().
#pragma once

#include <cstddef>
#include <memory>
#include <string>
#include <string_view>

#include "kvhost/listen.hpp"

namespace kvhost::host {

class AuditFile {
 public:
  // Whether open() is likely to succeed. It creates nothing.
  static Status check(const std::string& path);
  // Null for an empty path.
  static Result<std::shared_ptr<AuditFile>> open(const std::string& path);

  // Removes the lines that it has written from `lines`, and returns 0 when none is left. After
  // EAGAIN, which it returns when a pipe has stayed full for a moment, pass the same rest again.
  int write(std::string_view& lines);
  const std::string& path() const { return path_; }
  // Whether a full pipe has taken a part of the next line.
  bool is_inside_line() const { return sent_bytes_ != 0; }

 private:
  int open_descriptor();
  bool is_deleted() const;
  bool is_renamed() const;
  int end_torn_line();
  int write_some(std::string_view bytes, std::size_t& count) const;

  std::string path_;
  ScopedFd descriptor_;
  bool is_regular_ = false;
  bool had_name_ = false;
  bool may_be_torn_ = false;
  std::size_t sent_bytes_ = 0;  // of the next line
};

}  // namespace kvhost::host
