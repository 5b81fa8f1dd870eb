// Computes the digest of a comparison, one slice at a time.
//
// Threads:   step() on one, which may wait for the disk; the rest on any, without waiting for it.
// Lifetime:  borrows the board and the logger. Destroy it before the engine is closed.
// Errors:    a digest that fails is logged, and the member then has no result for that index.
#pragma once

#include <functional>
#include <optional>
#include <string>

#include "kvhost/detail/mutex.hpp"
#include "kvhost/engine/digest_scan.hpp"
#include "kvhost/engine/logger.hpp"
#include "kvhost/healing/report_board.hpp"

namespace kvhost::host {

// Each call reads a slice of the pinned state, and the last one returns the digest.
using DigestSlices = std::function<Result<std::optional<uint64_t>>()>;
DigestSlices slices_of(Result<engine::DigestScan> scan);

class DigestWorker {
 public:
  DigestWorker(ReportBoard& board, engine::Logger& log) : board_(board), log_(log) {}

  // It takes the place of an unfinished digest.
  void begin(uint64_t index, uint64_t now_ms, DigestSlices slices);
  // Makes the next step release the tables that an unfinished digest pins.
  void abandon(const std::string& why);
  // Returns whether more remains to be read.
  bool step();

 private:
  struct Job {
    uint64_t index = 0;
    DigestSlices slices;
  };

  ReportBoard& board_;
  engine::Logger& log_;
  std::optional<Job> job_;  // only for step()
  detail::Mutex mutex_;
  std::optional<Job> next_ KVHOST_GUARDED_BY(mutex_);
  uint64_t running_ KVHOST_GUARDED_BY(mutex_) = 0;  // the index
};

}  // namespace kvhost::host
