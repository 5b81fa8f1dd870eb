#include "support/units.hpp"

#include <algorithm>
#include <array>
#include <cmath>
#include <limits>
#include <span>
#include <utility>

namespace kvhost::support {
namespace {

struct Unit {
  std::string_view name;
  int64_t factor;
};

constexpr int64_t kKibi = 1024;
constexpr int64_t kKilo = 1000;
// Largest first within a system.
constexpr std::array kSizeUnits = {
    Unit{"TiB", kKibi* kKibi* kKibi* kKibi},
    Unit{"GiB", kKibi* kKibi* kKibi},
    Unit{"MiB", kKibi* kKibi},
    Unit{"KiB", kKibi},
    Unit{"TB", kKilo* kKilo* kKilo* kKilo},
    Unit{"GB", kKilo* kKilo* kKilo},
    Unit{"MB", kKilo* kKilo},
    Unit{"KB", kKilo},
    Unit{"B", 1},
};
constexpr int64_t kSecond = 1'000'000'000;
constexpr std::array kDurationUnits = {
    Unit{"d", 86400 * kSecond},
    Unit{"h", 3600 * kSecond},
    Unit{"m", 60 * kSecond},
    Unit{"s", kSecond},
    Unit{"ms", 1'000'000},
    Unit{"us", 1000},
    Unit{"ns", 1},
};

std::string names(std::span<const Unit> units) {
  std::string text;
  for (const auto& unit : units) {
    if (!text.empty()) text += ' ';
    text += unit.name;
  }
  return text;
}

bool is_digit(char c) { return c >= '0' && c <= '9'; }

// (whole.fraction) × factor, rounded to a whole number, or an error where it does not fit.
Result<int64_t> multiply(std::string_view whole, std::string_view fraction, int64_t factor) {
  constexpr auto kMost = std::numeric_limits<int64_t>::max();
  int64_t value = 0;
  for (const char digit : whole) {
    if (value > (kMost - (digit - '0')) / 10) {
      return Status(StatusCode::INVALID_ARGUMENT, "the number is too large");
    }
    value = value * 10 + (digit - '0');
  }
  if (value > kMost / factor)
    return Status(StatusCode::INVALID_ARGUMENT, "the number is too large");
  value *= factor;
  double part = 0;
  for (auto digit = fraction.rbegin(); digit != fraction.rend(); ++digit) {
    part = (part + (*digit - '0')) / 10;
  }
  const int64_t rest = std::llround(part * static_cast<double>(factor));
  if (rest > kMost - value) return Status(StatusCode::INVALID_ARGUMENT, "the number is too large");
  value += rest;
  return value;
}

std::string lower_case(std::string_view text) {
  std::string lower(text);
  for (char& c : lower) c = c >= 'A' && c <= 'Z' ? static_cast<char>(c - 'A' + 'a') : c;
  return lower;
}

// The case does not matter, and the final B is optional: "mb", "Mi", "k".
bool is_size_unit(std::string_view name, std::string_view written) {
  const std::string unit = lower_case(name);
  return lower_case(written) == unit || lower_case(written) + "b" == unit;
}

bool is_duration_unit(std::string_view name, std::string_view written) {
  constexpr std::array<std::pair<std::string_view, std::string_view>, 10> kWords = {
      {{"day", "d"},
       {"hour", "h"},
       {"hr", "h"},
       {"minute", "m"},
       {"min", "m"},
       {"second", "s"},
       {"sec", "s"},
       {"millisecond", "ms"},
       {"\u00b5s", "us"},
       {"\u03bcs", "us"}}};
  if (written == "M") return false;  // Other tools read it as a month.
  const std::string lower = lower_case(written);
  return lower == name || std::ranges::any_of(kWords, [&](const auto& word) {
           return word.second == name &&
                  (lower == word.first || lower == std::string(word.first) + "s");
         });
}

void skip_spaces(std::string_view& text) {
  text.remove_prefix(std::min(text.find_first_not_of(' '), text.size()));
}

std::string_view take_while(std::string_view& text, bool (*fits)(char)) {
  const std::string_view taken(text.begin(), std::ranges::find_if_not(text, fits));
  text.remove_prefix(taken.size());
  return taken;
}

struct Term {
  std::string_view whole;
  std::string_view fraction;
  const Unit* unit = nullptr;
};

// Removes one number and its unit from the front of `text`.
Result<Term> take_term(std::string_view& text, std::span<const Unit> units,
                       bool (*is_unit)(std::string_view name, std::string_view written)) {
  Term term;
  skip_spaces(text);
  term.whole = take_while(text, &is_digit);
  const bool has_point = text.starts_with('.');
  if (has_point) {
    text.remove_prefix(1);
    term.fraction = take_while(text, &is_digit);
  }
  if (term.whole.empty() || (has_point && term.fraction.empty())) {
    return Status(StatusCode::INVALID_ARGUMENT, "it does not begin with a number");
  }
  skip_spaces(text);
  const std::string_view written =
      take_while(text, [](char c) { return !is_digit(c) && c != ' '; });
  skip_spaces(text);
  if (written.empty()) {
    return Status(StatusCode::INVALID_ARGUMENT,
                  "the unit is missing; valid units are " + names(units));
  }
  for (const Unit& unit : units) {
    if (is_unit(unit.name, written)) return Term{term.whole, term.fraction, &unit};
  }
  return Status(
      StatusCode::INVALID_ARGUMENT,
      "\"" + std::string(written) + "\" is not a valid unit; valid units are " + names(units));
}

// Adds up terms such as "1m30s", counting in steps of `step_ns`.
Result<int64_t> sum_of_terms(std::string_view text, int64_t step_ns) {
  int64_t sum = 0;
  const Unit* previous = nullptr;
  do {
    KVHOST_TRY_ASSIGN(const Term term, take_term(text, kDurationUnits, &is_duration_unit));
    if (previous != nullptr && term.unit->factor >= previous->factor) {
      return Status(StatusCode::INVALID_ARGUMENT, "write larger units first, as in 1m30s");
    }
    previous = term.unit;
    const int64_t factor = term.unit->factor;
    KVHOST_TRY_ASSIGN(int64_t part, multiply(term.whole, term.fraction,
                                             factor < step_ns ? factor : factor / step_ns));
    if (factor < step_ns) part = part / step_ns + (part % step_ns != 0 ? 1 : 0);
    if (part > std::numeric_limits<int64_t>::max() - sum) {
      return Status(StatusCode::INVALID_ARGUMENT, "the number is too large");
    }
    sum += part;
  } while (!text.empty());
  return sum;
}

}  // namespace

Result<int64_t> parse_size(std::string_view text) {
  KVHOST_TRY_ASSIGN(const Term term, take_term(text, kSizeUnits, &is_size_unit));
  if (text.empty()) return multiply(term.whole, term.fraction, term.unit->factor);
  return Status(StatusCode::INVALID_ARGUMENT, "a size has only one number and one unit");
}

Result<int64_t> parse_duration(std::string_view text) { return sum_of_terms(text, 1); }

std::optional<std::chrono::milliseconds> parse_milliseconds(std::string_view text) {
  const bool is_bare = text.find_first_not_of("0123456789.") == std::string_view::npos;
  const auto sum = sum_of_terms(std::string(text) + (is_bare ? "s" : ""), 1'000'000);
  return sum ? std::optional(std::chrono::milliseconds(*sum)) : std::nullopt;
}

std::string format_size(int64_t bytes) {
  Unit largest = kSizeUnits.back();
  for (const auto& unit : kSizeUnits) {
    if (bytes != 0 && bytes % unit.factor == 0 && unit.factor > largest.factor) largest = unit;
  }
  return std::to_string(bytes / largest.factor) + std::string(largest.name);
}

std::string format_duration(int64_t nanoseconds) {
  if (nanoseconds == 0) return "0s";
  for (const auto& unit : kDurationUnits) {
    if (nanoseconds % unit.factor == 0) {
      return std::to_string(nanoseconds / unit.factor) + std::string(unit.name);
    }
  }
  return std::to_string(nanoseconds) + "ns";
}

}  // namespace kvhost::support
