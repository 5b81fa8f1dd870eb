// Keeps DATA_DIR/PULSE beating, and its content in step with the report board.
//
// Threads:   its own, which may hang on the disk; the methods on any.
// Lifetime:  borrows its parts.
// Errors:    start() fails if the file cannot be read. A write that fails is logged and repeated.
#pragma once

#include <atomic>
#include <condition_variable>
#include <functional>
#include <memory>
#include <string>
#include <thread>

#include "kvhost/abi/replication.h"
#include "kvhost/engine/logger.hpp"
#include "kvhost/health/report_board.hpp"
#include "support/checked_mutex.hpp"

namespace kvhost::host {

class Pulse {
 public:
  struct Parts {
    ReportBoard& board;
    engine::Logger& log;
    std::function<kvh_position()> applied;
    bool is_lossy = false;
  };
  // When it returns, the board has the file's memory and, unless a write has failed, this run.
  static Result<std::unique_ptr<Pulse>> start(engine::FileSystem& files,
                                              const std::string& data_dir, Parts parts);
  // Stores the board's memory a last time.
  ~Pulse();
  Pulse(const Pulse&) = delete;
  Pulse& operator=(const Pulse&) = delete;

  // The board learns of it after the next beat, so a crash cannot bring a withdrawn member back.
  void withdraw() { must_withdraw_ = true; }
  // Empty if the last write has succeeded.
  std::string failure() const;

 private:
  Pulse(PulseFile file, Parts parts) : with_(std::move(parts)), file_(std::move(file)) {}
  void run(const std::stop_token& stop);
  void beat(const kvh_position& applied);

  const Parts with_;
  PulseFile file_;
  PulseMemory stored_;
  std::atomic<bool> must_withdraw_{false};
  mutable support::CheckedMutex mutex_;
  std::condition_variable_any stopping_;
  std::string failure_ KVHOST_UNDER(mutex_);
  std::jthread thread_;
};

}  // namespace kvhost::host
