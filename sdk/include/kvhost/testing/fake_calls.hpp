// How FakeStore completes its calls, and what it records about them.
//
// Threads:   values.
#pragma once

#include <cstdint>
#include <string>

namespace kvhost::testing {

enum class Completion { kAtOnce, kManual, kThread };

// What the newest asynchronous call carried.
struct SeenCall {
  uint64_t session = 0;
  uint32_t space = 0;
  uint32_t read_level = 0;
  uint64_t deadline_ns = 0;
  uint64_t token = 0;
  std::string request_id;
  std::string trace;
};

}  // namespace kvhost::testing
