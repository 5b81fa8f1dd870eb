#include "node/running_section.hpp"

#include <memory>
#include <utility>

#include "config/embedded_texts.hpp"
#include "diagnosis/cluster_findings.hpp"
#include "diagnosis/json_path.hpp"
#include "kvhost/datadir/strategy_record.hpp"

namespace kvhost::host {
namespace {

// Wraps a value from the command line, where bare words and relative paths mean something else.
constexpr const char* kSetMark = "--set";

boost::json::value saved_form(const ConfigValue& value) {
  boost::json::value saved(value.text.c_str());
  if (value.type == ConfigType::kInteger) saved = value.integer;
  if (value.type == ConfigType::kNumber) saved = value.number;
  if (value.type == ConfigType::kBoolean) saved = value.boolean;
  if (value.type == ConfigType::kArray) saved.emplace_array();
  if (value.type == ConfigType::kTable) saved.emplace_object();
  for (const ConfigValue& item : value.items) saved.as_array().push_back(saved_form(item));
  for (const ConfigMember& one : value.members) saved.as_object()[one.key] = saved_form(one.value);
  if (!value.place.command_line) return saved;
  return boost::json::object{{kSetMark, std::move(saved)}, {"text", value.text}};
}

ConfigValue restored_form(const boost::json::value& saved, const SourcePlace& place) {
  ConfigValue value;
  value.place = place;
  if (const auto* const wrapped = support::member_of(saved, {kSetMark})) {
    value = restored_form(*wrapped, place);
    value.place.command_line = true;
    value.text = support::text_at(saved, {"text"});
  } else if (const auto* const members = saved.if_object()) {
    for (const auto& one : *members) value.set(one.key(), place, restored_form(one.value(), place));
  } else if (const auto* const items = saved.if_array()) {
    value.type = ConfigType::kArray;
    for (const auto& item : *items) value.items.push_back(restored_form(item, place));
  } else if (saved.is_int64()) {
    value.type = ConfigType::kInteger;
    value.integer = saved.get_int64();
  } else if (saved.is_double()) {
    value.type = ConfigType::kNumber;
    value.number = saved.get_double();
  } else if (saved.is_bool()) {
    value.type = ConfigType::kBoolean;
    value.boolean = saved.get_bool();
  } else {
    value.type = ConfigType::kString;
    value.text = support::prose_of(saved);
  }
  return value;
}

}  // namespace

SectionText text_of_section(const ComponentSettings& section) {
  return {section.plugin, saved_form(section.options.value_or(ConfigValue()))};
}

bool names_a_strategy(const ComponentSettings& section) {
  return !section.place.source || *section.place.source != kDefaultConfigName;
}

Status prefer_saved_section(NodeParts& parts, Diagnostics& diagnostics) {
  NodeSettings& settings = parts.settings;
  if (!names_a_strategy(settings.replication)) return {};
  const auto& planned = parts.plan.replication;
  const std::string named = planned ? planned->component.name : kNoStrategy;
  const OptionValue* const bootstrap = planned ? planned->values.find("bootstrap") : nullptr;
  KVHOST_TRY_ASSIGN(const auto kept,
                    section_to_keep(engine::posix_file_system(), settings.data_dir, named,
                                    bootstrap == nullptr || bootstrap->string != "existing"));
  if (!kept) return {};

  const std::string path = settings.data_dir + "/" + kSectionFile;
  diagnostics.warn(settings.replication.place,
                   "[replication] names " + named + ", but this node keeps running " +
                       kept->strategy + ", because " + kept->reason + ". To change the strategy: " +
                       support::other_strategy_finding(kept->strategy, named, false).remedy);
  parts.configured_strategy = settings.replication.plugin;
  const SourcePlace place{std::make_shared<const std::string>(path)};
  settings.replication = {"[replication]", kept->section.plugin, place,
                          restored_form(kept->section.options, place), place};
  // The plugin that the file names must not be listed as running.
  parts.registry = PluginRegistry::scan(PluginRegistry::search_path(settings.plugin_path));
  parts.plan.replication =
      plan_component(settings, settings.replication, parts.registry, diagnostics);
  return diagnostics.empty() ? Status() : unusable_section(kept->strategy, diagnostics.to_status());
}

}  // namespace kvhost::host
