// Sizes and durations as people write them: "64MiB", "10ms".
//
// Threads:   any; pure functions.
// Errors:    INVALID_ARGUMENT, with what is wrong about the text.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "kvhost/result.hpp"

namespace kvhost::support {

// Bytes of "64MiB", "1.5GB", "512B". Units: B, KiB MiB GiB TiB (1024), KB MB GB TB (1000).
// The case does not matter, and the final B is optional, so "64mb" and "512Mi" are valid too.
Result<int64_t> parse_size(std::string_view text);
// Nanoseconds of "10ms", "1.5s", "1m30s". Units: ns us ms s m h d, or words such as "min".
Result<int64_t> parse_duration(std::string_view text);
// The form of kvctl's options: the same grammar, but a number without a unit means seconds.
// Counting in milliseconds lets a TTL exceed the 292 years that fit into nanoseconds.
std::optional<std::chrono::milliseconds> parse_milliseconds(std::string_view text);
// The shortest exact form: 67108864 → "64MiB".
std::string format_size(int64_t bytes);
// The shortest exact form: 5000000000 → "5s".
std::string format_duration(int64_t nanoseconds);

}  // namespace kvhost::support
