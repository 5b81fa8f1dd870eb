#include "config/config_file.hpp"

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <fstream>
#include <memory>
#include <sstream>

#include "config/repeated_sections.hpp"
#include "kvhost/toml.hpp"

namespace kvhost::host {
namespace {

using Source = std::shared_ptr<const std::string>;

SourcePlace place_of(const toml::source_region& region, const Source& source) {
  return {source, region.begin.line, region.begin.column, false};
}

// TOML++ limits how deep brackets may nest, and parse_toml() how deep keys may, so this
// recursion ends.
ConfigValue convert(const toml::node& node, const Source& source) {
  ConfigValue value;
  value.place = place_of(node.source(), source);
  if (const auto* table = node.as_table()) {
    value.type = ConfigType::kTable;
    for (const auto& [key, child] : *table) {
      value.members.push_back(
          {std::string(key.str()), place_of(key.source(), source), convert(child, source)});
    }
    // TOML++ sorts by name; messages and lists follow the file.
    std::stable_sort(value.members.begin(), value.members.end(),
                     [](const ConfigMember& a, const ConfigMember& b) {
                       return std::pair(a.place.line, a.place.column) <
                              std::pair(b.place.line, b.place.column);
                     });
  } else if (const auto* array = node.as_array()) {
    value.type = ConfigType::kArray;
    for (const auto& child : *array) value.items.push_back(convert(child, source));
  } else if (const auto* string = node.as_string()) {
    value.type = ConfigType::kString;
    value.text = string->get();
  } else if (const auto* integer = node.as_integer()) {
    value.type = ConfigType::kInteger;
    value.integer = integer->get();
  } else if (const auto* number = node.as_floating_point()) {
    value.type = ConfigType::kNumber;
    value.number = number->get();
  } else if (const auto* boolean = node.as_boolean()) {
    value.type = ConfigType::kBoolean;
    value.boolean = boolean->get();
  } else {
    value.type = ConfigType::kDate;
    std::ostringstream text;
    if (const auto* date = node.as_date()) text << date->get();
    if (const auto* time = node.as_time()) text << time->get();
    if (const auto* both = node.as_date_time()) text << both->get();
    value.text = text.str();
  }
  return value;
}

void set_places(ConfigValue& value, const SourcePlace& place) {
  value.place = place;
  for (auto& item : value.items) set_places(item, place);
  for (auto& member : value.members) {
    member.place = place;
    set_places(member.value, place);
  }
}

// The detail has the form SOURCE:LINE:COLUMN.
toml::source_position position_of(const Status& error, const std::string& source) {
  const std::string location(error.detail(KVH_DETAIL_LOCATION).value_or(source));
  std::istringstream numbers(location.substr(std::min(source.size(), location.size())));
  toml::source_position at{};
  char colon = 0;
  numbers >> colon >> at.line >> colon >> at.column;
  return at;
}

}  // namespace

Result<ConfigValue> parse_config_text(std::string_view text, std::string_view source_name) {
  KVHOST_TRY_ASSIGN(const toml::table root, parse_toml(text, source_name));
  return convert(root, std::make_shared<const std::string>(source_name));
}

Result<ConfigValue> read_config_file(const std::string& path) {
  constexpr std::size_t kLargest = std::size_t{4} << 20;
  std::ifstream file(path, std::ios::binary);
  if (!file) {
    return toml_error(path, {},
                      std::string("cannot open the configuration file: ") + std::strerror(errno) +
                          ". Pass the path of a node.toml to --config, or omit --config to use the "
                          "built-in defaults");
  }
  std::string text(kLargest + 1, '\0');
  file.read(text.data(), static_cast<std::streamsize>(text.size()));
  if (file.bad() || (file.fail() && !file.eof())) {
    return toml_error(path, {},
                      std::string("cannot read the configuration file: ") + std::strerror(errno));
  }
  text.resize(static_cast<std::size_t>(file.gcount()));
  if (text.size() > kLargest) {
    return toml_error(path, {}, "the configuration file exceeds the limit of 4 MiB");
  }
  auto parsed = parse_config_text(text, path);
  if (parsed) return parsed;
  const toml::source_position at = position_of(parsed.error(), path);
  const std::string advice = repeated_section_advice(text, at.line);
  if (advice.empty()) return parsed;
  return toml_error(path, at, std::string(parsed.error().cause()) + advice);
}

ConfigValue parse_argument_value(std::string_view text, const SourcePlace& place) {
  ConfigValue value;
  value.type = ConfigType::kString;
  value.text = text;
  // A newline could smuggle further keys in: such an argument is a bare string.
  if (text.find('\n') == std::string_view::npos) {
    const auto parsed = parse_toml("v = " + std::string(text), {});
    const auto* node = parsed ? parsed->get("v") : nullptr;
    if (node != nullptr) value = convert(*node, place.source);
    if (value.type != ConfigType::kString) value.text = text;
  }
  set_places(value, place);
  return value;
}

}  // namespace kvhost::host
