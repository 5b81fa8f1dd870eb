// Computes the digest of a comparison in the background, slowly enough to spare the clients.
//
// Threads:   its own; the methods on any, without waiting for it.
// Lifetime:  borrows the board and the logger. Destroy it before the engine is closed.
// Errors:    a digest that fails is logged, and the member then has no result for that index.
#pragma once

#include <condition_variable>
#include <optional>
#include <string>
#include <thread>

#include "kvhost/engine/digest_scan.hpp"
#include "kvhost/engine/logger.hpp"
#include "kvhost/health/report_board.hpp"
#include "support/checked_mutex.hpp"

namespace kvhost::host {

class DigestWorker {
 public:
  DigestWorker(ReportBoard& board, engine::Logger& log);

  // It takes the place of an unfinished digest.
  void begin(uint64_t index, uint64_t now_ms, Result<engine::DigestScan> scan);
  // Releases the tables that an unfinished digest pins.
  void abandon(const std::string& why);

 private:
  struct Job {
    uint64_t index = 0;
    Result<engine::DigestScan> scan;
  };
  void run(const std::stop_token& stop);
  // Returns CANCELLED if another job has come.
  Status compute(engine::DigestScan& scan, const std::stop_token& stop);

  ReportBoard& board_;
  engine::Logger& log_;
  support::CheckedMutex mutex_;
  std::condition_variable_any has_next_;
  std::optional<Job> next_ KVHOST_UNDER(mutex_);
  uint64_t running_ KVHOST_UNDER(mutex_) = 0;  // the index
  std::jthread thread_;
};

}  // namespace kvhost::host
