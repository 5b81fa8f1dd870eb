// Signs of a bad disk that no caller may live to report, or that any of many callers can meet. They
// are kept for the whole process.
//
// Threads:   any. No function touches the disk.
#pragma once

#include <chrono>
#include <cstdint>
#include <string>
#include <vector>

namespace kvhost::engine {

// The age of the oldest unfinished write or sync of a PositionedFile of posix_file_system(), such
// as a segment of a log. It is 0 if there is none.
std::chrono::nanoseconds longest_log_wait();

// The paths of some of the SSTables of which a read has failed since the last call.
std::vector<std::string> take_corrupt_tables();

struct LastScrub {
  uint64_t number = 0;  // 0: none has finished
  bool is_clean = false;
};
LastScrub last_scrub();

}  // namespace kvhost::engine
