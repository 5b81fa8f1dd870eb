// Sets the log time of a stopped database back to the wall clock, after it ran with a clock that
// was too far ahead. Keys that have expired are deleted first, so none of them reappears.
//
// Threads:   any.
// Errors:    those of Engine::open() and of writes. Log time changes last, and atomically.
#pragma once

#include <cstdint>
#include <span>
#include <string>

#include "kvhost/engine/options.hpp"
#include "kvhost/result.hpp"

namespace kvhost::engine {

struct RewindReport {
  // 0 if log time was not ahead.
  uint64_t rewound_ms = 0;
  uint64_t expired_keys = 0;
  // These keep their absolute expiry times, so they now live longer by `rewound_ms`.
  uint64_t keys_with_ttl = 0;
};

// `spaces` lists every key space that is in use.
Result<RewindReport> rewind_log_time(const std::string& directory, std::span<const uint32_t> spaces,
                                     const Environment& environment = {});

}  // namespace kvhost::engine
