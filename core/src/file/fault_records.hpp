// Records what kvhost/engine/disk_faults.hpp reports.
//
// Threads:   any.
#pragma once

#include <atomic>
#include <cstdint>
#include <string>

namespace kvhost::engine {

// While it lives, a write or a sync of a log counts as unfinished.
class LogWait {
 public:
  LogWait();
  ~LogWait();
  LogWait(const LogWait&) = delete;
  LogWait& operator=(const LogWait&) = delete;

 private:
  std::atomic<int64_t>* slot_ = nullptr;
};

void note_corrupt_table(const std::string& path);
void note_scrub(bool is_clean);

}  // namespace kvhost::engine
