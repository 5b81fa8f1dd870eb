// Formats sizes and counts for messages and logs.
//
// Threads:   any.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <cstdio>
#include <string>
#include <string_view>

namespace kvhost {

namespace detail {
inline constexpr std::array<const char*, 5> kBinaryUnits = {"KiB", "MiB", "GiB", "TiB", "PiB"};
}  // namespace detail

// "1 table" or "2 tables". Pass `plural` if it is not `singular` with an "s" appended.
template <typename Integer>
std::string count_text(Integer count, std::string_view singular, std::string_view plural = {}) {
  const std::string number = std::to_string(count) + " ";
  if (count == 1) return number + std::string(singular);
  return number + (plural.empty() ? std::string(singular) + "s" : std::string(plural));
}

// For limits, where every byte counts: "64 MiB" if a unit divides the size, otherwise "1000 bytes".
inline std::string exact_size_text(uint64_t bytes) {
  const char* unit = bytes == 1 ? "byte" : "bytes";
  for (const char* larger : detail::kBinaryUnits) {
    if (bytes == 0 || bytes % 1024 != 0) break;
    bytes /= 1024;
    unit = larger;
  }
  return std::to_string(bytes) + " " + unit;
}

// For measured amounts: "512 B" or "7.7 MiB".
inline std::string rounded_size_text(uint64_t bytes) {
  if (bytes < 1024) return std::to_string(bytes) + " B";
  double number = static_cast<double>(bytes) / 1024;
  std::size_t unit = 0;
  while (number >= 1024 && unit + 1 < detail::kBinaryUnits.size()) {
    number /= 1024;
    ++unit;
  }
  std::array<char, 32> buffer{};
  const int length =
      std::snprintf(buffer.data(), buffer.size(), "%.1f %s", number, detail::kBinaryUnits[unit]);
  return {buffer.data(), static_cast<std::size_t>(length)};
}

}  // namespace kvhost
