// A point in a node's history, which names the state that a read of the past sees.
//
// Threads:   a value.
#pragma once

#include <cstdint>

namespace kvhost {

struct Moment {
  enum class Kind : uint8_t {
    // The state after the last batch whose operations all have this version or a lower one.
    kVersion,
    // The state after the last batch whose time is this one or earlier, in Unix milliseconds.
    kTime,
  };

  static constexpr Moment of_version(uint64_t version) { return {Kind::kVersion, version}; }
  static constexpr Moment of_time(uint64_t time_ms) { return {Kind::kTime, time_ms}; }
  constexpr bool is_time() const { return kind == Kind::kTime; }

  friend bool operator==(const Moment&, const Moment&) = default;

  Kind kind = Kind::kVersion;
  uint64_t value = 0;
};

}  // namespace kvhost
