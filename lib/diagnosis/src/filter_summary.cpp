#include "diagnosis/filter_summary.hpp"

#include <algorithm>

#include "kvhost/abi/filter.h"
#include "kvhost/size_text.hpp"

namespace kvhost::support {

std::string limit_text(const LimitSummary& limit) {
  const auto amount = [&](uint64_t number) {
    if (limit.unit == KVH_LIMIT_UNIT_BYTES) return rounded_size_text(number);
    if (limit.unit == KVH_LIMIT_UNIT_BYTES_PER_SECOND) return rounded_size_text(number) + "/s";
    return std::to_string(number) + " " + limit.unit;
  };
  const std::string subject = limit.scope + " \"" + limit.name + "\"";
  if (!limit.used) return subject + " may use " + amount(limit.limit) + ", and is not measured";
  const auto percent = static_cast<uint64_t>(std::min(limit.share() * 100, 1e18));
  return subject + " uses " + amount(*limit.used) + " of " + amount(limit.limit) + " (" +
         std::to_string(percent) + " %)";
}

}  // namespace kvhost::support
