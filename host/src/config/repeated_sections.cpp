#include "config/repeated_sections.hpp"

#include <algorithm>
#include <sstream>
#include <vector>

#include "config/config_file.hpp"
#include "config/embedded_texts.hpp"
#include "config/node_schema.hpp"

namespace kvhost::host {
namespace {

struct SectionHeader {
  uint32_t line = 0;
  std::string name;
  bool has_double_brackets = false;
  bool names_plugin = false;
};

std::vector<SectionHeader> section_headers(std::string_view text) {
  std::vector<SectionHeader> headers;
  if (text.starts_with("\xEF\xBB\xBF")) text.remove_prefix(3);
  std::istringstream lines{std::string(text)};
  uint32_t number = 0;
  for (std::string line; std::getline(lines, line);) {
    ++number;
    std::erase_if(line, [](char c) { return c == ' ' || c == '\t' || c == '"' || c == '\''; });
    if (line.starts_with('[')) {
      const std::size_t brackets = line.starts_with("[[") ? 2 : 1;
      headers.push_back({number, line.substr(brackets, line.find(']') - brackets), brackets == 2});
    } else if (!headers.empty() && line.starts_with("plugin=")) {
      headers.back().names_plugin = true;
    }
  }
  return headers;
}

// A section that is not an array may omit its plugin, and then runs that of the default.
std::string plugin_line(const std::string& section) {
  auto defaults = parse_config_text(kDefaultConfigText, kDefaultConfigName);
  ConfigValue* const table = defaults ? defaults->find(section) : nullptr;
  const ConfigValue* const plugin = table != nullptr ? table->find("plugin") : nullptr;
  return "\n  plugin = \"" + (plugin != nullptr ? plugin->text : "NAME") + '"';
}

}  // namespace

std::string unnamed_plugin_advice(const std::string& section) {
  if (section != "metrics") return {};
  return " With several exporters, each begins with two lines, such as:\n  [[metrics]]" +
         plugin_line(section);
}

std::string repeated_section_advice(std::string_view text, uint32_t failed_line) {
  const std::vector<SectionHeader> headers = section_headers(text);
  const auto failed = std::ranges::find(headers, failed_line, &SectionHeader::line);
  if (failed == headers.end()) return {};
  const std::string& name = failed->name;
  const auto may_repeat = [&](const auto& one) { return one.name == name && one.repeated; };
  if (name != "metrics" && std::ranges::none_of(component_sections(), may_repeat)) return {};

  const std::string wanted = "[[" + name + "]]";
  const std::string plugin = plugin_line(name);
  const std::string rule = ". To run several, begin each with " + wanted + " and name its plugin.";
  if (std::ranges::count(headers, name, &SectionHeader::name) < 2) {
    if (!failed->has_double_brackets) return {};
    // The first one has no header of its own, because it has dotted keys or only a subtable.
    return rule + "\nWrite each in this form:\n  " + wanted + plugin +
           "\n  options = { NAME = VALUE }";
  }
  std::string changes;
  for (const SectionHeader& header : headers) {
    if (header.name != name || (header.has_double_brackets && header.names_plugin)) continue;
    changes += "\nReplace line " + std::to_string(header.line) + " with:\n  " + wanted;
    if (!header.names_plugin) changes += plugin;
  }
  return changes.empty() ? changes : rule + changes;
}

}  // namespace kvhost::host
