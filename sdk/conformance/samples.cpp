// Reads a transport author's sample requests.
#include <charconv>
#include <optional>

#include "checks.hpp"

namespace kvhost::conformance {
namespace {

// Removes `name` or `name_hex` from `entries` and returns its bytes.
Result<std::optional<std::string>> take_sample_field(testing::Values& entries,
                                                     const std::string& name) {
  if (auto plain = entries.extract(name)) return std::optional(std::move(plain.mapped()));
  auto hex = entries.extract(name + "_hex");
  if (!hex) return std::optional<std::string>();
  std::erase_if(hex.mapped(), [](char c) { return c == ' ' || c == '\n' || c == '\r'; });
  std::string bytes;
  for (std::string_view digits = hex.mapped(); !digits.empty(); digits.remove_prefix(2)) {
    uint8_t byte = 0;
    if (digits.size() < 2 ||
        std::from_chars(digits.data(), digits.data() + 2, byte, 16).ptr != digits.data() + 2) {
      return Status(StatusCode::INVALID_ARGUMENT,
                    hex.key() + " must consist of pairs of hexadecimal digits");
    }
    bytes.push_back(static_cast<char>(byte));
  }
  return std::optional(std::move(bytes));
}

}  // namespace

Result<std::vector<Sample>> parse_samples(const testing::Values& entries) {
  testing::Values rest = entries;
  std::vector<Sample> samples;
  do {
    const std::string place = "sample[" + std::to_string(samples.size()) + "]";
    KVHOST_TRY_ASSIGN(const auto request, take_sample_field(rest, place + ".request"));
    KVHOST_TRY_ASSIGN(const auto whole, take_sample_field(rest, place + ".reply"));
    KVHOST_TRY_ASSIGN(const auto part, take_sample_field(rest, place + ".reply_contains"));
    const auto other = rest.lower_bound(place);
    if (other != rest.end() && (other->first.starts_with(place) || !request)) {
      return Status(
          StatusCode::INVALID_ARGUMENT,
          "unexpected key " + other->first +
              "; the file consists of [[sample]] tables with request, and reply or reply_contains");
    }
    if (!request || request->empty() || whole.has_value() == part.has_value() || part == "") {
      return Status(StatusCode::INVALID_ARGUMENT,
                    place + " needs a request, and either reply or reply_contains");
    }
    samples.push_back({*request, whole ? *whole : *part, part.has_value()});
  } while (!rest.empty());
  return samples;
}

}  // namespace kvhost::conformance
