// The audit file. Events pass through a bounded queue to a thread that writes them, so a slow disk
// never delays a request.
//
// Threads:   record() and dropped() on any; the rest on the control thread.
// Lifetime:  the destructor writes what is queued.
// Errors:    a line that does not fit in the queue or cannot be written is counted as dropped.
// Format:    docs/formats/audit.md
#pragma once

#include <atomic>
#include <condition_variable>
#include <cstdint>
#include <memory>
#include <mutex>
#include <string>
#include <thread>

#include "access/access_policy.hpp"
#include "kvhost/listen.hpp"
#include "logging/log.hpp"

namespace kvhost::host {

// With its line break.
std::string audit_line(const AuditEvent& event, uint64_t unix_ms);

class AuditLog {
 public:
  using File = std::shared_ptr<const ScopedFd>;

  explicit AuditLog(ComponentLog log) : log_(std::move(log)) {}
  ~AuditLog();
  AuditLog(const AuditLog&) = delete;
  AuditLog& operator=(const AuditLog&) = delete;

  // Whether open() is likely to succeed. It creates nothing.
  static Status check(const std::string& path);
  // Null for an empty path.
  static Result<File> open(const std::string& path);
  // Null turns the log off.
  void use(File file);

  void record(const AuditEvent& event);
  uint64_t dropped() const { return dropped_; }

 private:
  void run();
  void write(const ScopedFd& file, std::string lines);

  ComponentLog log_;
  std::atomic<bool> is_on_{false};
  std::atomic<uint64_t> dropped_{0};

  // The thread's.
  uint64_t reported_drops_ = 0;
  bool is_failing_ = false;
  bool has_torn_line_ = false;

  std::mutex mutex_;
  std::condition_variable changed_;
  File file_;
  std::string queue_;
  bool is_stopping_ = false;
  std::thread thread_;
};

}  // namespace kvhost::host
