// What the tests of large and old databases share. They shrink the engine's sizes instead of
// growing the data, and let a manual clock make the months pass.
#pragma once

#include <catch2/catch.hpp>
#include <memory>
#include <string>

#include "base/random.hpp"
#include "kvhost/policy/lazy_leveled.hpp"
#include "kvhost/policy/leveled.hpp"
#include "kvhost/policy/tiered.hpp"
#include "kvhost/policy/time_window.hpp"
#include "unit/engine/engine_story.hpp"

namespace kvhost::engine::testing {

inline constexpr uint64_t kHourMs = 3'600'000;
inline constexpr uint64_t kDayMs = 24 * kHourMs;

inline Options scale_options() {
  Options options = small_options();
  options.wal_sync = WalSync::kNever;
  return options;
}

// A shipped policy with its default options, except for the sizes.
inline std::shared_ptr<CompactionPolicy> shipped_policy(const std::string& name,
                                                        uint64_t file_bytes = 64 << 10) {
  if (name == "leveled") {
    return std::make_shared<LeveledPolicy>(
        LeveledOptions{.level_base_bytes = 4 * file_bytes, .target_file_bytes = file_bytes});
  }
  if (name == "tiered") {
    return std::make_shared<TieredPolicy>(TieredOptions{.target_file_bytes = file_bytes});
  }
  if (name == "lazy-leveled") {
    return std::make_shared<LazyLeveledPolicy>(LazyLeveledOptions{.target_file_bytes = file_bytes});
  }
  return std::make_shared<TimeWindowPolicy>(TimeWindowOptions{.target_file_bytes = file_bytes});
}

inline std::string any_shipped_policy() {
  return GENERATE("leveled", "tiered", "lazy-leveled", "time-window");
}

class IdlePolicy final : public CompactionPolicy {
 public:
  Result<Plan> plan(const TreeView&, std::span<const TreeEvent>, Deadline) override {
    return Plan();
  }
};

// Keys that sort like their numbers.
inline std::string numbered(std::string_view prefix, uint64_t number) {
  return std::string(prefix) + std::to_string(1'000'000'000 + number);
}

// Bytes that do not compress.
inline std::string noise(Random& random, std::size_t size) {
  std::string bytes(size, '\0');
  for (char& byte : bytes) byte = static_cast<char>(random.next());
  return bytes;
}

inline Statistics settle(Story& story) {
  REQUIRE(story.engine().wait_until_idle().to_string() == "ok");
  return story.engine().statistics();
}

inline Statistics pass_time(Story& story, uint64_t ms, uint64_t step_ms = kHourMs) {
  for (uint64_t passed = 0; passed < ms; passed += step_ms) {
    story.clock.advance_ms(step_ms);
    settle(story);
  }
  return story.engine().statistics();
}

inline uint64_t count_keys(Story& story, const Range& range = {}) {
  const auto keys = story.engine().iterator({}, range).value();
  uint64_t count = 0;
  for (keys->seek_to_first(); keys->valid(); keys->next()) ++count;
  REQUIRE(keys->status().to_string() == "ok");
  return count;
}

}  // namespace kvhost::engine::testing
