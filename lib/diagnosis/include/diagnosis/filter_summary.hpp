// The write filters in a node's status, and the limits that they report.
//
// Threads:   values.
#pragma once

#include <boost/describe/class.hpp>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

namespace kvhost::support {

// As kvh_limit describes it.
struct LimitSummary {
  std::string scope;
  std::string name;
  std::string unit;
  std::optional<uint64_t> used;  // absent if the filter could not measure it
  uint64_t limit = 0;

  // 1 when the limit is reached, and 0 if the use is unknown.
  double share() const {
    if (!used) return 0;
    return limit == 0 ? 1 : static_cast<double>(*used) / static_cast<double>(limit);
  }
};
BOOST_DESCRIBE_STRUCT(LimitSummary, (), (scope, name, unit, used, limit))

struct FilterSummary {
  std::string name;
  // Both count since this instance started. A fault also refuses its write, but counts only here.
  uint64_t faults = 0;
  uint64_t refusals = 0;
  std::vector<LimitSummary> limits;
};
BOOST_DESCRIBE_STRUCT(FilterSummary, (), (name, faults, refusals, limits))

// For example: prefix "shop/" uses 7.7 MiB of 10.0 MiB (77 %)
std::string limit_text(const LimitSummary& limit);

}  // namespace kvhost::support
