// Writes a Lua number as Redis 7.2 does: with the fewest digits that read back as the same number.
#include <array>
#include <charconv>
#include <cmath>
#include <cstdlib>

#include "script/script_run.hpp"

namespace kvhost::resp {

std::string number_text(double number) {
  if (std::abs(number) <= 0x1p62 && number == std::trunc(number))
    return std::to_string(static_cast<int64_t>(number));
  if (std::signbit(number)) return "-" + number_text(-number);
  if (!std::isfinite(number)) return std::isnan(number) ? "nan" : "inf";
  std::array<char, 32> buffer{};
  std::to_chars(buffer.data(), &buffer.back(), number, std::chars_format::scientific);
  const std::string_view text = buffer.data();
  const std::string mantissa(text.substr(0, text.find('e')));
  const long exponent = std::strtol(&text[mantissa.size() + 1], nullptr, 10);
  std::string digits = mantissa;
  std::erase(digits, '.');
  const long decimals = std::ssize(digits) - 1 - exponent;
  if (decimals <= 0 && decimals > -8)
    return digits.append(static_cast<std::size_t>(-decimals), '0');
  if (decimals > 0 && (decimals < 7 || std::abs(exponent) < 4)) {
    if (exponent >= 0) return digits.insert(static_cast<std::size_t>(exponent + 1), ".");
    return "0." + std::string(static_cast<std::size_t>(-exponent - 1), '0') + digits;
  }
  return mantissa + (exponent < 0 ? "e-" : "e+") + std::to_string(std::abs(exponent));
}

}  // namespace kvhost::resp
