// Implements effective_config_page of config_pages.hpp.
#include <algorithm>

#include "config/config_pages.hpp"
#include "config/node_schema.hpp"
#include "config/option_text.hpp"

namespace kvhost::host {
namespace {

bool holds_secret(const OptionSchema& option) {
  return option.secret || std::ranges::any_of(option.nested, &holds_secret);
}

std::string value_lines(const Schema& options, const OptionValues& values) {
  std::string lines;
  for (const OptionSchema& option : options) {
    const OptionValue* const value = values.find(option.path);
    if (value == nullptr || !value->is_set) continue;
    lines += holds_secret(option)
                 ? "# " + option.path + " = \"***\" (hidden)\n"
                 : option.path + " = " + format_option_value(option, *value) + "\n";
  }
  return lines;
}

}  // namespace

std::string effective_config_page(const NodeSettings& settings,
                                  const std::vector<ComponentPage>& components) {
  const auto own_lines = [&](const std::string& section, const Schema& options) {
    const auto values = settings.sections.find(section);
    return values == settings.sections.end() ? "" : value_lines(options, values->second);
  };
  std::string page =
      "# The effective configuration: the file, the command line and the defaults.\n";
  for (const auto& section : host_sections()) {
    page += "\n[" + section.name + "]\n" + own_lines(section.name, section.options);
  }
  for (const auto& section : component_sections()) {
    const std::size_t before = page.size();
    const bool is_repeated = section.repeated || std::ranges::count(components, section.name,
                                                                    &ComponentPage::section) > 1;
    for (const ComponentPage& component : components) {
      if (component.section != section.name) continue;
      page += is_repeated ? "\n[[" + section.name + "]]\n" : "\n[" + section.name + "]\n";
      page += "plugin = " + toml_string(component.name) + "\n";
      page += own_lines(section.name, section.own_options);
      page +=
          "[" + section.name + ".options]\n" + value_lines(*component.options, *component.values);
    }
    if (page.size() == before && section.may_be_none) {
      page += "\n[" + section.name + "]\nplugin = \"none\"\n";
    }
  }
  return page;
}

}  // namespace kvhost::host
