#include "transfer/grouped_number.hpp"

#include <boost/algorithm/string/replace.hpp>

#include "kvhost/assert.hpp"

namespace kvhost::kvctl {
namespace {

bool is_digits(std::string_view text) {
  return !text.empty() && text.find_first_not_of("0123456789") == std::string_view::npos;
}

// Whether a space precedes each full group of three digits, and occurs nowhere else.
bool has_valid_groups(std::string_view whole) {
  if (whole.starts_with('0') || whole.starts_with(' ')) return false;
  for (std::size_t i = 0; i < whole.size(); ++i) {
    if ((whole[i] == ' ') != ((whole.size() - i) % 4 == 0)) return false;
  }
  return true;
}

}  // namespace

std::optional<std::string> plain_number(std::string_view text, char decimal_mark) {
  KVHOST_INVARIANT(decimal_mark == '.' || decimal_mark == ',', "there are two decimal marks");
  if (is_digits(text)) return std::string(text);
  const std::size_t mark = text.find(decimal_mark);
  std::string whole(text.substr(0, mark));
  for (const char* separator : {".", ",", "'", "\u2019", "\u00a0", "\u202f"})
    boost::algorithm::replace_all(whole, separator, " ");
  if (!is_digits(whole) && !has_valid_groups(whole)) return std::nullopt;
  std::erase(whole, ' ');
  if (!is_digits(whole)) return std::nullopt;
  if (mark == std::string_view::npos) return whole;
  const std::string fraction(text.substr(mark + 1));
  return is_digits(fraction) ? std::optional(whole + "." + fraction) : std::nullopt;
}

}  // namespace kvhost::kvctl
