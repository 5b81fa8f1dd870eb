// Formats Unix times for people.
//
// Threads:   any.
#pragma once

#include <algorithm>
#include <array>
#include <cstdint>
#include <ctime>
#include <string>

namespace kvhost {

// RFC 3339 in UTC with milliseconds, such as 2026-03-01T12:00:05.250Z. A time after the year 9999
// appears as the end of that year.
inline std::string utc_time_text(uint64_t time_ms) {
  constexpr uint64_t kLatestMs = 253'402'300'799'999;
  time_ms = std::min(time_ms, kLatestMs);
  const auto seconds = static_cast<std::time_t>(time_ms / 1000);
  std::tm parts{};
  ::gmtime_r(&seconds, &parts);
  std::array<char, 32> text{};
  const std::size_t size = std::strftime(text.data(), text.size(), "%Y-%m-%dT%H:%M:%S.", &parts);
  return std::string(text.data(), size) + std::to_string(1000 + time_ms % 1000).substr(1) + "Z";
}

}  // namespace kvhost
