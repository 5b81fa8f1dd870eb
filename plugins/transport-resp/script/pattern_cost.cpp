#include "script/pattern_cost.hpp"

#include <algorithm>
#include <array>
#include <cctype>
#include <utility>
#include <vector>

namespace kvhost::resp {
namespace {

constexpr std::size_t kNoMatch = std::string_view::npos;
constexpr int kMaxPatternDepth = 1000;

bool is_in_class(unsigned char c, unsigned char letter) {
  constexpr std::string_view kLetters = "acdlpsuwxz";
  using Test = int (*)(int);
  constexpr std::array<Test, 10> kTests = {
      &::isalpha, &::iscntrl, &::isdigit, &::islower,  &::ispunct,
      &::isspace, &::isupper, &::isalnum, &::isxdigit, [](int byte) { return byte == 0 ? 1 : 0; }};
  const std::size_t index = kLetters.find(static_cast<char>(std::tolower(letter)));
  if (index == std::string_view::npos) return c == letter;
  return (kTests[index](c) != 0) == (std::islower(letter) != 0);
}

// `item` is one character, a class such as %d, or a set in brackets.
bool is_in_item(unsigned char c, std::string_view item) {
  const auto at = [&item](std::size_t i) { return static_cast<unsigned char>(item[i]); };
  if (item.size() == 1) return item[0] == '.' || c == at(0);
  if (item[0] == '%') return is_in_class(c, at(1));
  const bool is_negated = item[1] == '^';
  for (std::size_t i = is_negated ? 2 : 1; i + 1 < item.size(); ++i) {
    const bool is_class = item[i] == '%';
    const bool is_range = !is_class && item[i + 1] == '-' && i + 3 < item.size();
    if (is_class ? is_in_class(c, at(i + 1)) : is_range ? at(i) <= c && c <= at(i + 2) : c == at(i))
      return !is_negated;
    i += is_class ? 1 : is_range ? 2 : 0;
  }
  return is_negated;
}

// The item at the start of `pattern`, or nothing if it is malformed.
std::string_view first_item(std::string_view pattern) {
  if (pattern[0] == '%') return pattern.size() < 2 ? "" : pattern.substr(0, 2);
  if (pattern[0] != '[') return pattern.substr(0, 1);
  // The first member of a set may be a closing bracket.
  for (std::size_t i = pattern.substr(1, 1) == "^" ? 2 : 1; i < pattern.size();) {
    i += pattern[i] == '%' ? 2 : 1;
    if (i < pattern.size() && pattern[i] == ']') return pattern.substr(0, i + 1);
  }
  return "";
}

class PatternWalk {
 public:
  PatternWalk(std::string_view subject, const std::function<void(uint64_t)>& charge)
      : subject_(subject), charge_(charge) {}

  // Returns the end of a match that starts at `at`.
  std::size_t match(std::size_t at, std::string_view pattern, int depth) {
    if (depth > kMaxPatternDepth) is_too_deep = has_ended = true;
    while (at != kNoMatch && !has_ended && !pattern.empty()) {
      count(1);
      if (pattern[0] == '(' || pattern[0] == ')') return match_capture(at, pattern, depth + 1);
      if (pattern == "$") return at == subject_.size() ? at : kNoMatch;
      if (take_special(at, pattern)) continue;
      const std::string_view item = first_item(pattern);
      if (item.empty()) return give_up();
      pattern.remove_prefix(item.size());
      if (pattern.substr(0, 1).find_first_of("*+-?") == 0)
        return repeat(at, item, pattern, depth + 1);
      at = fits(at, item) ? at + 1 : kNoMatch;
    }
    return at;
  }
  void count(uint64_t steps) {
    steps_ += steps;
    if (steps_ >= 1000) charge_steps();
  }
  void charge_steps() { charge_(std::exchange(steps_, 0)); }

  bool has_ended = false;
  bool is_too_deep = false;

 private:
  struct Capture {
    std::size_t start;
    std::size_t end;  // kNoMatch while it is open
    bool is_position;
  };

  // The result counts as a match, so that all callers return.
  std::size_t give_up() {
    has_ended = true;
    return 0;
  }
  bool fits(std::size_t at, std::string_view item) {
    count(1 + item.size() / 4);
    return at < subject_.size() && is_in_item(static_cast<unsigned char>(subject_[at]), item);
  }
  std::size_t repeat(std::size_t at, std::string_view item, std::string_view pattern, int depth) {
    const char how = pattern[0];
    pattern.remove_prefix(1);
    std::size_t end = at;
    while (how == '-') {
      const std::size_t found = match(end, pattern, depth);
      if (found != kNoMatch || !fits(end++, item)) return found;
    }
    while ((how != '?' || end == at) && fits(end, item)) ++end;
    for (++end; end-- > at + (how == '+' ? 1 : 0);) {
      if (const std::size_t found = match(end, pattern, depth); found != kNoMatch) return found;
    }
    return kNoMatch;
  }
  std::size_t match_capture(std::size_t at, std::string_view pattern, int depth) {
    if (pattern[0] == '(') {
      const bool is_position = pattern.starts_with("()");
      captures_.push_back({at, is_position ? at : kNoMatch, is_position});
      const std::size_t found = match(at, pattern.substr(is_position ? 2 : 1), depth);
      captures_.pop_back();
      return found;
    }
    const auto open = std::find_if(captures_.rbegin(), captures_.rend(),
                                   [](const Capture& one) { return one.end == kNoMatch; });
    if (open == captures_.rend()) return give_up();
    const auto index = static_cast<std::size_t>(captures_.rend() - open) - 1;
    captures_[index].end = at;
    const std::size_t found = match(at, pattern.substr(1), depth);
    captures_[index].end = kNoMatch;
    return found;
  }
  // Handles %b, %f and back references. Returns false for anything else.
  bool take_special(std::size_t& at, std::string_view& pattern) {
    if (pattern.starts_with("%b")) {
      at = pattern.size() < 4 ? give_up() : end_of_balance(at, pattern[2], pattern[3]);
      pattern.remove_prefix(std::min<std::size_t>(4, pattern.size()));
    } else if (pattern.starts_with("%f")) {
      const std::string_view set = pattern.substr(2, 1) == "[" ? first_item(pattern.substr(2)) : "";
      const auto is_in = [&](std::size_t i) {
        return is_in_item(i < subject_.size() ? subject_[i] : 0, set);
      };
      count(set.size());
      at = set.empty() ? give_up() : !is_in(at - 1) && is_in(at) ? at : kNoMatch;
      pattern.remove_prefix(2 + set.size());
    } else if (pattern.size() >= 2 && pattern[0] == '%' && pattern[1] >= '0' && pattern[1] <= '9') {
      at = end_of_reference(at, static_cast<std::size_t>(pattern[1] - '1'));
      pattern.remove_prefix(2);
    } else {
      return false;
    }
    return true;
  }
  std::size_t end_of_balance(std::size_t at, char open, char close) {
    if (at >= subject_.size() || subject_[at] != open) return kNoMatch;
    for (std::size_t level = 1; ++at < subject_.size(); count(1)) {
      if (subject_[at] == close && --level == 0) return at + 1;
      if (subject_[at] != close && subject_[at] == open) ++level;
    }
    return kNoMatch;
  }
  std::size_t end_of_reference(std::size_t at, std::size_t index) {
    if (index >= captures_.size() || captures_[index].end == kNoMatch) return give_up();
    const auto [start, end, is_position] = captures_[index];
    count((end - start) / 16);
    return !is_position && subject_.substr(at).starts_with(subject_.substr(start, end - start))
               ? at + end - start
               : kNoMatch;
  }

  const std::string_view subject_;
  const std::function<void(uint64_t)>& charge_;
  std::vector<Capture> captures_;
  uint64_t steps_ = 0;
};

}  // namespace

std::optional<uint64_t> measure_pattern(const PatternSearch& search,
                                        const std::function<void(uint64_t)>& charge) {
  std::string_view pattern = search.pattern.substr(0, search.pattern.find('\0'));
  const bool is_anchored = search.has_anchors && pattern.starts_with('^');
  if (is_anchored) pattern.remove_prefix(1);
  PatternWalk walk(search.subject, charge);
  uint64_t matches = 0;
  for (std::size_t at = search.start;
       at <= search.subject.size() && matches < search.most_matches && !walk.has_ended;
       walk.count(1)) {
    const std::size_t end = walk.match(at, pattern, 0);
    if (end != kNoMatch) ++matches;
    if (is_anchored) break;
    at = end != kNoMatch && end > at ? end : at + 1;
  }
  walk.charge_steps();
  return walk.is_too_deep ? std::nullopt : std::optional(matches);
}

}  // namespace kvhost::resp
