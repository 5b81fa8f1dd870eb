// Parses the value of an option that names a moment: a version, a time, or a duration before now.
//
// Threads:   any.
#pragma once

#include <algorithm>
#include <cstdint>
#include <functional>
#include <string>

#include "kvhost/moment_text.hpp"
#include "support/units.hpp"

namespace kvhost::kvctl {

// `place` is the option's name, such as "--since". `now_ms` is called only for a duration.
inline Result<Moment> parse_moment_option(const std::string& place, const std::string& text,
                                          const std::function<Result<uint64_t>()>& now_ms) {
  if (const auto ago_ns = support::parse_duration(text)) {
    KVHOST_TRY_ASSIGN(const uint64_t now, now_ms());
    return Moment::of_time(now - std::min(now, static_cast<uint64_t>(*ago_ns) / 1'000'000));
  }
  auto moment =
      parse_moment(text, "a duration before now such as 10m, " + std::string(kMomentForms));
  if (!moment) return moment.error().with_context(place);
  return moment;
}

}  // namespace kvhost::kvctl
