#include "change_files.hpp"

#include <fcntl.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <charconv>
#include <cstdio>
#include <filesystem>

#include "kvhost/base64.hpp"
#include "kvhost/read_file.hpp"

namespace kvhost::changelog {
namespace {

namespace fs = std::filesystem;

constexpr std::string_view kFilePrefix = "changes-";
constexpr std::string_view kFormatName = "kvhost-changelog ";
constexpr std::string_view kFormatLine = "kvhost-changelog 1\n";
constexpr const char* kPosition = "position";
constexpr const char* kNewPosition = "position.tmp";
// The records hold the stored values, so they are not for other users.
constexpr mode_t kFileMode = 0640;

std::string file_name(uint64_t number) {
  const std::string digits = std::to_string(number);
  return std::string(kFilePrefix).append(10 - std::min<std::size_t>(10, digits.size()), '0') +
         digits + ".jsonl";
}

}  // namespace

ChangeFiles::~ChangeFiles() {
  if (file_ >= 0) ::close(file_);
  if (directory_ >= 0) ::close(directory_);
}

Status ChangeFiles::failure(std::string_view action, std::string_view name) const {
  const int code = errno;
  return {code == ENOSPC ? StatusCode::NO_SPACE : StatusCode::IO_ERROR,
          "cannot " + std::string(action) + " " + settings_.directory + "/" + std::string(name) +
              ": " + std::generic_category().message(code)};
}

Status ChangeFiles::prepare(const std::string& directory) {
  std::error_code error;
  fs::create_directories(directory, error);
  if (!error && ::access(directory.c_str(), W_OK | X_OK) != 0)
    error = {errno, std::generic_category()};
  if (!error) return {};
  return {StatusCode::IO_ERROR,
          "cannot write the changelog to " + directory + ": " + error.message()};
}

Status ChangeFiles::open() {
  KVHOST_TRY(prepare(settings_.directory));
  directory_ = ::open(settings_.directory.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
  if (directory_ < 0) return failure("open", "");
  if (::flock(directory_, LOCK_EX | LOCK_NB) != 0) {
    if (errno != EWOULDBLOCK) return failure("lock", "");
    KVHOST_TRY(read_position());
    return {StatusCode::LOCKED, "another changelog service is writing to " + settings_.directory};
  }
  KVHOST_TRY(read_position());
  const std::vector<uint64_t> numbers = file_numbers();
  KVHOST_TRY(open_file(numbers.empty() ? 1 : numbers.back()));
  is_new_ = is_new_ && number_ == 1 && size_ == 0;
  return cut_partial_line();
}

std::string ChangeFiles::position_header() const {
  std::string text = std::string(kFormatLine) + "space " + std::to_string(settings_.space) + "\n";
  for (const std::string& prefix : settings_.prefixes) {
    append_base64(text += "prefix ", prefix);
    text += '\n';
  }
  return text + "version ";
}

Status ChangeFiles::read_position() {
  is_new_ = ::faccessat(directory_, kPosition, F_OK, 0) != 0 && errno == ENOENT;
  if (is_new_) return {};
  const std::string path = settings_.directory + "/" + kPosition;
  KVHOST_TRY_ASSIGN(const std::string text, read_file(path, 64 << 20));
  if (text.starts_with(kFormatName) && text.find('\n') != std::string::npos &&
      !text.starts_with(kFormatLine)) {
    return {StatusCode::FORMAT_UNSUPPORTED, path + " was written by a newer release of kvhost"};
  }
  const std::string header = position_header();
  if (!text.starts_with(header)) return {};
  uint64_t version = 0;
  const auto parsed =
      std::from_chars(text.data() + header.size(), text.data() + text.size(), version);
  if (parsed.ec == std::errc() && std::string_view(parsed.ptr) == "\n") position_ = version;
  return {};
}

std::vector<uint64_t> ChangeFiles::file_numbers() const {
  std::vector<uint64_t> numbers;
  for (const fs::directory_entry& entry : fs::directory_iterator(settings_.directory)) {
    const std::string name = entry.path().filename();
    if (!name.starts_with(kFilePrefix)) continue;
    uint64_t number = 0;
    std::from_chars(name.data() + kFilePrefix.size(), name.data() + name.size(), number);
    if (name == file_name(number)) numbers.push_back(number);
  }
  std::ranges::sort(numbers);
  return numbers;
}

Status ChangeFiles::open_file(uint64_t number) {
  if (file_ >= 0) ::close(file_);
  number_ = number;
  file_ = ::openat(directory_, file_name(number).c_str(), O_RDWR | O_CREAT | O_APPEND | O_CLOEXEC,
                   kFileMode);
  const off_t end = file_ < 0 ? -1 : ::lseek(file_, 0, SEEK_END);
  if (end < 0 || ::fsync(directory_) != 0) return failure("open", file_name(number));
  size_ = static_cast<uint64_t>(end);
  return {};
}

Status ChangeFiles::cut_partial_line() {
  std::array<char, 4096> block{};
  for (std::size_t newline = std::string_view::npos;
       newline == std::string_view::npos && size_ != 0;) {
    const std::size_t bytes = std::min<uint64_t>(size_, block.size());
    size_ -= bytes;
    if (::pread(file_, block.data(), bytes, static_cast<off_t>(size_)) < 0)
      return failure("read", file_name(number_));
    newline = std::string_view(block.data(), bytes).rfind('\n');
    if (newline != std::string_view::npos) size_ += newline + 1;
  }
  return ::ftruncate(file_, static_cast<off_t>(size_)) == 0
             ? Status()
             : failure("truncate", file_name(number_));
}

Status ChangeFiles::write_all(int descriptor, std::string_view bytes, std::string_view name) const {
  while (!bytes.empty()) {
    const ssize_t written = ::write(descriptor, bytes.data(), bytes.size());
    if (written < 0 && errno != EINTR) return failure("write", name);
    bytes.remove_prefix(static_cast<std::size_t>(std::max<ssize_t>(written, 0)));
  }
  return {};
}

Status ChangeFiles::follow_removals() {
  struct stat opened {};
  struct stat named {};
  if (::fstat(directory_, &opened) != 0 || ::stat(settings_.directory.c_str(), &named) != 0 ||
      opened.st_dev != named.st_dev || opened.st_ino != named.st_ino) {
    return {StatusCode::IO_ERROR, settings_.directory + " was moved or deleted"};
  }
  return ::faccessat(directory_, file_name(number_).c_str(), F_OK, 0) == 0 ? Status() : rotate();
}

Status ChangeFiles::append(std::string_view lines) {
  if (!lines.empty()) KVHOST_TRY(follow_removals());
  while (!lines.empty()) {
    is_new_ = false;
    if (size_ >= settings_.file_bytes) KVHOST_TRY(rotate());
    const std::size_t last =
        std::min(lines.find('\n', settings_.file_bytes - size_ - 1), lines.size() - 1);
    KVHOST_TRY(write_all(file_, lines.substr(0, last + 1), file_name(number_)));
    size_ += last + 1;
    lines.remove_prefix(last + 1);
  }
  return {};
}

Status ChangeFiles::rotate() {
  if (::fdatasync(file_) != 0) return failure("sync", file_name(number_));
  KVHOST_TRY(open_file(number_ + 1));
  if (settings_.kept_files == 0) return {};
  for (const uint64_t number : file_numbers()) {
    if (number + settings_.kept_files > number_) break;
    if (::unlinkat(directory_, file_name(number).c_str(), 0) != 0 && errno != ENOENT) {
      return failure("remove", file_name(number));
    }
  }
  return {};
}

Status ChangeFiles::commit(std::optional<uint64_t> position) {
  if (::fdatasync(file_) != 0) return failure("sync", file_name(number_));
  const std::string text =
      position_header() + (position ? std::to_string(*position) : "none") + "\n";
  const int out =
      ::openat(directory_, kNewPosition, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, kFileMode);
  if (out < 0) return failure("create", kNewPosition);
  Status status = write_all(out, text, kNewPosition);
  if (status.is_ok() &&
      (::fdatasync(out) != 0 || ::renameat(directory_, kNewPosition, directory_, kPosition) != 0 ||
       ::fsync(directory_) != 0)) {
    status = failure("store", kPosition);
  }
  ::close(out);
  if (status.is_ok()) position_ = position;
  is_new_ = false;
  return status;
}

}  // namespace kvhost::changelog
