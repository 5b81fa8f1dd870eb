// Signs of a bad disk that no caller may live to report, or that any of many callers can meet. They
// are kept for the whole process.
//
// Threads:   any. Neither function touches the disk.
#pragma once

#include <chrono>
#include <string>
#include <vector>

namespace kvhost::engine {

// The age of the oldest unfinished write or sync of a PositionedFile of posix_file_system(), such
// as a segment of a log. It is 0 if there is none.
std::chrono::nanoseconds longest_log_wait();

// The paths of some of the SSTables in which corruption was found since the last call.
std::vector<std::string> take_corrupt_tables();

}  // namespace kvhost::engine
