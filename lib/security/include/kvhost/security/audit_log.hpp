// The audit file. Events pass through a bounded queue to a thread that writes them, so a slow disk
// never delays a request.
//
// Threads:   record() and dropped() on any; the rest on the control thread.
// Lifetime:  the destructor writes what is queued, but waits only briefly for a full pipe.
// Errors:    a line that does not fit in the queue or cannot be written is counted as dropped.
// Format:    docs/formats/audit.md
#pragma once

#include <atomic>
#include <chrono>
#include <condition_variable>
#include <cstdint>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <thread>

#include "access/access_policy.hpp"
#include "kvhost/engine/logger.hpp"
#include "kvhost/security/audit_file.hpp"

namespace kvhost::host {

// With its line break.
std::string audit_line(const AuditEvent& event, uint64_t unix_ms);

class AuditLog {
 public:
  explicit AuditLog(engine::Logger& log) : log_(log) {}
  ~AuditLog();
  AuditLog(const AuditLog&) = delete;
  AuditLog& operator=(const AuditLog&) = delete;

  // Null turns the log off.
  void use(std::shared_ptr<AuditFile> file);

  void record(const AuditEvent& event);
  uint64_t dropped() const { return dropped_; }

 private:
  void run();
  void write_events(std::string_view lines);
  // Returns the number of lines that could not be written.
  uint64_t write(std::string_view lines);

  engine::Logger& log_;
  std::atomic<bool> is_on_{false};
  std::atomic<uint64_t> dropped_{0};

  // The thread's.
  uint64_t reported_drops_ = 0;
  bool is_failing_ = false;
  std::shared_ptr<AuditFile> written_file_;

  std::mutex mutex_;
  std::condition_variable changed_;
  std::shared_ptr<AuditFile> file_;
  std::string queue_;
  std::optional<std::chrono::steady_clock::time_point> stop_deadline_;
  std::thread thread_;
};

}  // namespace kvhost::host
