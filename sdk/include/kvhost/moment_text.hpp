// Parses a moment as people write it: a version, or an RFC 3339 or ISO 8601 time with a zone.
//
// Threads:   any.
// Errors:    INVALID_ARGUMENT, with the cause and the accepted forms.
#pragma once

#include <algorithm>
#include <charconv>
#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "kvhost/moment.hpp"
#include "kvhost/result.hpp"

namespace kvhost {

inline constexpr std::string_view kMomentForms =
    "a version such as 1042, or a time with a zone such as 2026-03-01T12:00:05Z or "
    "2026-03-01T13:00:05.250+01:00";

namespace detail {

// In `shape`, 0 matches any digit.
inline bool starts_with_shape(std::string_view text, std::string_view shape) {
  text = text.substr(0, shape.size());
  return std::equal(text.begin(), text.end(), shape.begin(), shape.end(), [](char c, char wanted) {
    return wanted == '0' ? c >= '0' && c <= '9' : c == wanted;
  });
}

// Requires a few digits and nothing else.
inline int small_number(std::string_view digits) {
  int number = 0;
  for (const char digit : digits) number = number * 10 + (digit - '0');
  return number;
}

// Other names than UTC and GMT are ambiguous, so they count only after an offset, as Go prints
// them.
inline std::optional<std::chrono::minutes> zone_offset(std::string_view zone) {
  if (zone.starts_with(' ')) zone.remove_prefix(1);
  if (zone == "Z" || zone == "z" || zone == "UTC" || zone == "utc" || zone == "GMT") {
    return std::chrono::minutes(0);
  }
  if (!zone.starts_with('+') && !zone.starts_with('-')) return std::nullopt;
  const std::size_t name = zone.find_last_not_of("ABCDEFGHIJKLMNOPQRSTUVWXYZ");
  if (zone[name] == ' ' && name + 3 < zone.size()) zone = zone.substr(0, name);
  const auto has_shape = [digits = zone.substr(1)](std::string_view shape) {
    return digits.size() == shape.size() && starts_with_shape(digits, shape);
  };
  if (!has_shape("00") && !has_shape("0000") && !has_shape("00:00")) return std::nullopt;
  const int hours = small_number(zone.substr(1, 2));
  const int minutes = has_shape("00") ? 0 : small_number(zone.substr(zone.size() - 2));
  if (hours > 23 || minutes > 59) return std::nullopt;
  return std::chrono::minutes((hours * 60 + minutes) * (zone[0] == '-' ? -1 : 1));
}

// Converts ISO 8601's basic format, in which backups are named. Any other text stays as it is.
inline std::string with_time_separators(std::string_view text) {
  std::string time(text);
  if (starts_with_shape(text, "00000000T000000")) {
    time.insert(13, 1, ':').insert(11, 1, ':').insert(6, 1, '-').insert(4, 1, '-');
  }
  return time;
}

// Returns Unix milliseconds. An error's message continues a sentence that quotes the text.
inline Result<uint64_t> parse_rfc3339(std::string_view text) {
  const auto refuse = [](const char* cause) { return Status(StatusCode::INVALID_ARGUMENT, cause); };
  if (!starts_with_shape(text, "0000-00-00")) return refuse("is not a version or a time");
  if (text.size() < 19 || std::string_view("Tt ").find(text[10]) == std::string_view::npos ||
      !starts_with_shape(text.substr(11), "00:00:00")) {
    return refuse("lacks the hours, minutes or seconds");
  }
  const auto field = [text](std::size_t start) { return small_number(text.substr(start, 2)); };
  const auto date = std::chrono::year(small_number(text.substr(0, 4))) / field(5) / field(8);
  if (!date.ok() || field(11) > 23 || field(14) > 59 || field(17) > 60) {
    return refuse("is not a valid date and time");
  }
  std::string_view zone = text.substr(19);
  std::string fraction;
  if (starts_with_shape(zone, ".0") || starts_with_shape(zone, ",0")) {
    fraction = zone.substr(1, zone.find_first_not_of("0123456789", 1) - 1);
    zone.remove_prefix(1 + fraction.size());
  }
  fraction.resize(3, '0');
  if (zone.empty()) return refuse("has no time zone");
  const auto offset = zone_offset(zone);
  if (!offset) return refuse("has an invalid time zone");
  const std::chrono::milliseconds time =
      std::chrono::sys_days(date).time_since_epoch() + std::chrono::hours(field(11)) +
      std::chrono::minutes(field(14)) + std::chrono::seconds(field(17)) +
      std::chrono::milliseconds(small_number(fraction)) - *offset;
  if (time.count() < 0) return refuse("is before 1970");
  return static_cast<uint64_t>(time.count());
}

}  // namespace detail

// Digits after the milliseconds are dropped. An error lists `forms` as the accepted ones.
inline Result<Moment> parse_moment(std::string_view text, std::string_view forms = kMomentForms) {
  uint64_t version = 0;
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), version);
  const bool is_number = !text.empty() && end == text.data() + text.size();
  if (is_number && error == std::errc()) return Moment::of_version(version);
  const auto time_ms = detail::parse_rfc3339(detail::with_time_separators(text));
  if (time_ms) return Moment::of_time(*time_ms);
  const std::string cause = is_number ? "is too large for a version" : time_ms.error().message();
  return Status(StatusCode::INVALID_ARGUMENT, "\"" + std::string(text.substr(0, 64)) + "\" " +
                                                  cause + "; expected " + std::string(forms));
}

}  // namespace kvhost
