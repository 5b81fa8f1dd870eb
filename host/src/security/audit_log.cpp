#include "security/audit_log.hpp"

#include <fcntl.h>
#include <pthread.h>

#include <algorithm>
#include <array>
#include <ctime>
#include <filesystem>
#include <utility>

#include "kvhost/engine/clock.hpp"
#include "support/line_text.hpp"

namespace kvhost::host {
namespace {

constexpr std::size_t kQueueBytes = 4 << 20;
// Anyone can cause failures, so they may fill only half of the queue.
constexpr std::size_t kFailureQueueBytes = kQueueBytes / 2;
constexpr std::size_t kLongestField = 1024;

Status cannot_write(const std::string& path, int error) {
  return {StatusCode::CONFIG_ERROR,
          "audit.file: cannot write to " + path + ": " + std::generic_category().message(error)};
}

}  // namespace

std::string audit_line(const AuditEvent& event, uint64_t unix_ms) {
  const auto seconds = static_cast<std::time_t>(unix_ms / 1000);
  std::tm parts{};
  std::array<char, 32> time{};
  std::strftime(time.data(), time.size(), "%Y-%m-%dT%H:%M:%S", ::gmtime_r(&seconds, &parts));
  std::string line = R"({"version":1,"time":")" + std::string(time.data()) + "." +
                     std::to_string(1000 + unix_ms % 1000).substr(1) + "Z\"";
  const auto add = [&line](const char* name, std::string_view text) {
    if (text.empty()) return;
    line.append(",\"").append(name).append("\":") +=
        support::json_string(text.substr(0, kLongestField));
  };
  add("event", event.event);
  line += event.is_ok ? ",\"ok\":true" : ",\"ok\":false";
  add("user", event.user);
  add("transport", event.transport);
  add("peer", event.peer);
  add("action", event.action);
  add("detail", event.detail);
  return line + "}\n";
}

AuditLog::~AuditLog() {
  {
    const std::lock_guard lock(mutex_);
    is_stopping_ = true;
  }
  changed_.notify_all();
  if (thread_.joinable()) thread_.join();
}

Status AuditLog::check(const std::string& path) {
  if (path.empty()) return {};
  std::error_code ignored;
  if (std::filesystem::is_directory(path, ignored)) return cannot_write(path, EISDIR);
  if (::access(path.c_str(), W_OK) == 0) return {};
  if (errno != ENOENT) return cannot_write(path, errno);
  const std::string directory = std::filesystem::path(path).parent_path();
  return ::access(directory.c_str(), W_OK | X_OK) == 0 ? Status() : cannot_write(path, errno);
}

Result<AuditLog::File> AuditLog::open(const std::string& path) {
  if (path.empty()) return File();
  // A pipe that nobody reads must not block the thread, which a shutdown waits for.
  ScopedFd file(::open(path.c_str(), O_WRONLY | O_APPEND | O_CREAT | O_CLOEXEC | O_NONBLOCK, 0600));
  if (!file.is_open()) return cannot_write(path, errno);
  return std::make_shared<const ScopedFd>(std::move(file));
}

void AuditLog::use(File file) {
  const std::lock_guard lock(mutex_);
  is_on_ = file != nullptr;
  if (!is_on_) return;
  file_ = std::move(file);
  if (!thread_.joinable()) thread_ = std::thread([this] { run(); });
}

void AuditLog::record(const AuditEvent& event) {
  if (!is_on_) return;
  const std::string line = audit_line(event, engine::system_clock().wall_ms());
  const std::lock_guard lock(mutex_);
  if (queue_.size() >= (event.is_ok ? kQueueBytes : kFailureQueueBytes)) {
    ++dropped_;
    return;
  }
  queue_ += line;
  changed_.notify_all();
}

void AuditLog::run() {
  ::pthread_setname_np(::pthread_self(), "kvhost-audit");
  std::unique_lock lock(mutex_);
  for (;;) {
    changed_.wait(lock, [this] { return is_stopping_ || !queue_.empty(); });
    if (queue_.empty()) return;
    std::string lines = std::exchange(queue_, {});
    const File file = file_;
    lock.unlock();
    detail::swallowed([&] { write(*file, std::move(lines)); });
    lock.lock();
  }
}

void AuditLog::write(const ScopedFd& file, std::string lines) {
  const auto events = static_cast<uint64_t>(std::ranges::count(lines, '\n'));
  const uint64_t drops = dropped_;
  if (drops != reported_drops_) {
    const std::string count = std::to_string(drops - reported_drops_);
    lines += audit_line({.event = "dropped", .is_ok = false, .detail = count},
                        engine::system_clock().wall_ms());
  }
  if (has_torn_line_ && ::write(file.get(), "\n", 1) == 1) has_torn_line_ = false;
  std::string_view rest = lines;
  while (!rest.empty()) {
    const ssize_t written = ::write(file.get(), rest.data(), rest.size());
    if (written < 0 && errno == EINTR) continue;
    if (written < 0) break;
    has_torn_line_ = rest[static_cast<std::size_t>(written) - 1] != '\n';
    rest.remove_prefix(static_cast<std::size_t>(written));
  }
  if (rest.empty()) {
    reported_drops_ = drops;
    is_failing_ = false;
    return;
  }
  const int error = errno;
  dropped_ += std::min(events, static_cast<uint64_t>(std::ranges::count(rest, '\n')));
  if (std::exchange(is_failing_, true)) return;
  log_.error("cannot write to the audit file, so its events are dropped: " +
             std::generic_category().message(error));
}

}  // namespace kvhost::host
