#include "kvhost/security/audit_file.hpp"

#include <fcntl.h>
#include <poll.h>
#include <sys/stat.h>

#include <climits>
#include <filesystem>
#include <fstream>

#include "kvhost/assert.hpp"

namespace kvhost::host {
namespace {

constexpr int kPipePatienceMs = 100;

Status cannot_write(const std::string& path, int error) {
  std::error_code ignored;
  return {StatusCode::CONFIG_ERROR, "audit.file: cannot write to " + path + ": " +
                                        (error == ENXIO && std::filesystem::is_fifo(path, ignored)
                                             ? "no process is reading this pipe"
                                             : std::generic_category().message(error))};
}

// A pipe takes this much in one piece, so other writers cannot split a line.
std::size_t atomic_size(std::string_view lines) {
  const std::size_t last = lines.rfind('\n', PIPE_BUF - 1);
  return (last == std::string_view::npos ? lines.find('\n') : last) + 1;
}

bool ends_inside_line(int descriptor) {
  std::ifstream file("/proc/self/fd/" + std::to_string(descriptor));
  char last = '\n';
  file.seekg(-1, std::ios::end).get(last);
  return last != '\n';
}

}  // namespace

Status AuditFile::check(const std::string& path) {
  if (path.empty()) return {};
  std::error_code ignored;
  if (std::filesystem::is_directory(path, ignored)) return cannot_write(path, EISDIR);
  if (std::filesystem::is_socket(path, ignored)) return cannot_write(path, ENXIO);
  if (::access(path.c_str(), W_OK) == 0) return {};
  if (errno != ENOENT) return cannot_write(path, errno);
  const std::string directory = std::filesystem::path(path).parent_path();
  return ::access(directory.c_str(), W_OK | X_OK) == 0 ? Status() : cannot_write(path, errno);
}

Result<std::shared_ptr<AuditFile>> AuditFile::open(const std::string& path) {
  if (path.empty()) return std::shared_ptr<AuditFile>();
  auto file = std::make_shared<AuditFile>();
  file->path_ = path;
  if (const int error = file->open_descriptor(); error != 0) return cannot_write(path, error);
  return file;
}

int AuditFile::open_descriptor() {
  // A pipe that nobody reads must not block the thread, which a shutdown waits for.
  ScopedFd opened(
      ::open(path_.c_str(), O_WRONLY | O_APPEND | O_CREAT | O_CLOEXEC | O_NONBLOCK, 0600));
  struct stat facts {};
  if (!opened.is_open() || ::fstat(opened.get(), &facts) != 0) return errno;
  descriptor_ = std::move(opened);
  is_regular_ = may_be_torn_ = S_ISREG(facts.st_mode);
  had_name_ = facts.st_nlink != 0;
  return 0;
}

bool AuditFile::is_deleted() const {
  struct stat facts {};
  return is_regular_ && had_name_ && ::fstat(descriptor_.get(), &facts) == 0 && facts.st_nlink == 0;
}

bool AuditFile::is_renamed() const {
  struct stat opened {};
  struct stat named {};
  if (!is_regular_ || ::fstat(descriptor_.get(), &opened) != 0) return false;
  if (::stat(path_.c_str(), &named) != 0) return errno == ENOENT;
  return opened.st_dev != named.st_dev || opened.st_ino != named.st_ino;
}

int AuditFile::write_some(std::string_view bytes, std::size_t& count) const {
  for (;;) {
    const ssize_t written = ::write(descriptor_.get(), bytes.data(), bytes.size());
    if (written > 0) {
      count += static_cast<std::size_t>(written);
      return 0;
    }
    if (written == 0) return EIO;
    if (errno == EINTR) continue;
    if (errno != EAGAIN) return errno;
    pollfd wait{descriptor_.get(), POLLOUT, 0};
    if (::poll(&wait, 1, kPipePatienceMs) != 1) return EAGAIN;
  }
}

int AuditFile::end_torn_line() {
  if (may_be_torn_ && (!is_regular_ || ends_inside_line(descriptor_.get()))) {
    std::size_t count = 0;
    if (const int error = write_some("\n", count); error != 0) return error;
  }
  may_be_torn_ = false;
  return 0;
}

int AuditFile::write(std::string_view& lines) {
  KVHOST_INVARIANT(lines.ends_with('\n') && sent_bytes_ < lines.size(),
                   "the audit file was given an incomplete line");
  // If no new file can be created, the renamed one keeps receiving the lines.
  if (is_renamed()) static_cast<void>(open_descriptor());
  int error = is_deleted() ? open_descriptor() : 0;
  if (error == 0) error = end_torn_line();
  while (error == 0 && !lines.empty()) {
    const std::size_t size = is_regular_ ? lines.size() : atomic_size(lines);
    error = write_some(lines.substr(sent_bytes_, size - sent_bytes_), sent_bytes_);
    const std::size_t whole_bytes = lines.substr(0, sent_bytes_).rfind('\n') + 1;
    lines.remove_prefix(whole_bytes);
    sent_bytes_ -= whole_bytes;
  }
  if (error != EAGAIN && sent_bytes_ != 0) {
    may_be_torn_ = true;
    sent_bytes_ = 0;
  }
  return error;
}

}  // namespace kvhost::host
