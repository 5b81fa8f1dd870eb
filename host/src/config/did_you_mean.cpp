#include "config/did_you_mean.hpp"

#include <algorithm>
#include <limits>

#include "support/edit_distance.hpp"

namespace kvhost::host {

std::string nearest_name(std::string_view wrong, std::span<const std::string> known) {
  // A name longer than any that is known is no slip of a key.
  constexpr std::size_t kLongest = 128;
  if (wrong.size() > kLongest) return {};
  const std::size_t allowed = std::max<std::size_t>(1, wrong.size() / 3);
  std::size_t best = std::numeric_limits<std::size_t>::max();
  std::string nearest;
  for (const auto& name : known) {
    const std::size_t distance = support::edit_distance(wrong, name);
    // The start of a name is as good as a name with one slip.
    const bool begins = wrong.size() >= 3 && name.size() > wrong.size() && name.starts_with(wrong);
    const std::size_t cost = begins ? std::min<std::size_t>(distance, 1) : distance;
    if (cost <= allowed && cost < best) {
      best = cost;
      nearest = name;
    }
  }
  return nearest;
}

std::string quoted_list(std::span<const std::string> names) {
  if (names.empty()) return "none";
  std::string text;
  for (const auto& name : names) {
    if (!text.empty()) text += ", ";
    text += "\"" + name + "\"";
  }
  return text;
}

}  // namespace kvhost::host
