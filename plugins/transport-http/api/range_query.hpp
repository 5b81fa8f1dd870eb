// The parameters of GET /v1/kv, made into one range of keys.
//
// Threads:   a value.
// Errors:    INVALID_ARGUMENT that names the parameter.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "kvhost/store.hpp"
#include "text/target.hpp"

namespace kvhost::http {

struct RangeQuery {
  std::string start;
  std::optional<std::string> end;
  std::optional<uint64_t> limit;  // 1 to 10000
  bool reverse = false;
  bool keys_only = false;
  bool previous = false;               // of a watch
  std::optional<uint64_t> at_version;  // from the cursor of a read of the past

  // What the cursor leaves of prefix, start and end together. An empty parameter is an absent one.
  static Result<RangeQuery> parse(const Target& target);
  bool is_empty() const { return end && *end <= start; }
  // Borrows from the query. An end before the start gives an empty range.
  RangeRequest range() const {
    return {start, is_empty() ? std::string_view(start) : std::optional<std::string_view>(end),
            reverse, keys_only};
  }
};

// A name without a value, as in `?reverse`, means true.
Result<bool> flag_parameter(const Target& target, std::string_view name);

inline constexpr uint64_t kDefaultRangeLimit = 100;
inline constexpr uint64_t kMaxRangeLimit = 10'000;

}  // namespace kvhost::http
