// Refuses writes that add data under a prefix whose last measured size has reached its limit.
//
// Threads:   any; record() on one at a time.
// Errors:    NO_SPACE names the prefix and the limit.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "kvhost/filter.hpp"

namespace kvhost::quota {

struct PrefixSize {
  uint32_t space = 0;
  std::string prefix;
  uint64_t max_bytes = 0;

  bool contains(uint32_t key_space, std::string_view key) const {
    return key_space == space && key.starts_with(prefix);
  }
  // For messages: the prefix "shop/" in space 1
  std::string describe() const;
};

class SizeLimits {
 public:
  // No prefix may contain another.
  explicit SizeLimits(std::vector<PrefixSize> prefixes);

  Status admit(const FilteredWrite& write) const;
  void report(std::vector<FilterLimit>& out) const;

  const std::vector<PrefixSize>& prefixes() const { return prefixes_; }
  // Takes a measurement of prefixes()[index]. After one that has failed, the previous size still
  // decides, but it is not reported.
  void record(std::size_t index, std::optional<uint64_t> bytes);
  bool is_full(std::size_t index) const { return uses_[index].bytes >= prefixes_[index].max_bytes; }

 private:
  struct Use {
    std::atomic<uint64_t> bytes{0};
    std::atomic<bool> is_current{false};
  };

  std::vector<PrefixSize> prefixes_;  // sorted by space and prefix
  std::vector<Use> uses_;
  std::atomic<std::size_t> full_prefixes_{0};
};

}  // namespace kvhost::quota
