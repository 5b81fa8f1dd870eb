// Reads small files that an operator has written, such as keys, tokens and lists of users.
//
// Threads:   any; blocks on the disk.
// Errors:    CONFIG_ERROR, which names the path and the cause but never quotes the content.
#pragma once

#include <fcntl.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <cstdint>
#include <string>
#include <string_view>
#include <system_error>

#include "kvhost/listen.hpp"
#include "kvhost/size_text.hpp"

namespace kvhost {

inline Result<std::string> read_file(const std::string& path, uint64_t max_bytes) {
  const auto failure = [&](const std::string& why) {
    return Status(StatusCode::CONFIG_ERROR, "cannot read " + path + ": " + why);
  };
  // Opening must not wait for a pipe that has no writer, but reading waits for one that has.
  const ScopedFd file(::open(path.c_str(), O_RDONLY | O_CLOEXEC | O_NONBLOCK));
  if (!file.is_open() || ::fcntl(file.get(), F_SETFL, 0) != 0) {
    return failure(std::generic_category().message(errno));
  }
  std::string text;
  std::array<char, 4096> buffer{};
  while (text.size() <= max_bytes) {
    const ssize_t count = ::read(file.get(), buffer.data(), buffer.size());
    if (count == 0) return text;
    if (count > 0) text.append(buffer.data(), static_cast<std::size_t>(count));
    if (count < 0 && errno != EINTR) return failure(std::generic_category().message(errno));
  }
  return failure("the file is larger than " + exact_size_text(max_bytes));
}

// Removes what editors and shells add to a token or password: a byte order mark and line breaks.
inline Result<std::string> bare_secret(std::string_view text, const std::string& source) {
  if (text.starts_with("\xff\xfe") || text.starts_with("\xfe\xff")) {
    return Status(StatusCode::CONFIG_ERROR, source + " is in UTF-16; save it as UTF-8");
  }
  if (text.starts_with("\xef\xbb\xbf")) text.remove_prefix(3);
  while (text.ends_with('\n') || text.ends_with('\r')) text.remove_suffix(1);
  while (text.starts_with('\n') || text.starts_with('\r')) text.remove_prefix(1);
  if (text.empty()) return Status(StatusCode::CONFIG_ERROR, source + " is empty");
  return std::string(text);
}

inline Result<std::string> read_secret_file(const std::string& path) {
  KVHOST_TRY_ASSIGN(const std::string text, read_file(path, uint64_t{1} << 20));
  return bare_secret(text, path);
}

}  // namespace kvhost
