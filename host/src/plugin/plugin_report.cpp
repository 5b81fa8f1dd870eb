#include "plugin/plugin_report.hpp"

#include "diagnosis/node_parts.hpp"

namespace kvhost::host {
namespace {

namespace json = boost::json;

std::string abi_text(uint32_t major, uint32_t minor) {
  return std::to_string(major) + "." + std::to_string(minor);
}

}  // namespace

std::string plugins_as_text(const PluginRegistry& registry) {
  std::string text;
  for (const auto& candidate : registry.candidates()) {
    text += std::string(to_string(candidate.state)) + "  " + candidate.path + "\n";
    if (candidate.manifest) {
      text += "    " + candidate.manifest->name_and_version() + ", plugin ABI " +
              abi_text(candidate.manifest->abi_major, candidate.manifest->abi_minor_required) +
              "\n";
      for (const auto& component : candidate.manifest->components) {
        text += "    " + component.name + ": " + kind_text(component.kind) + "\n";
      }
    }
    if (!candidate.reason.empty()) text += "    " + candidate.reason + "\n";
  }
  text += "searched:\n";
  for (const auto& directory : registry.directories()) {
    text += "    " + directory.path;
    if (!directory.note.empty()) text += " (" + directory.note + ")";
    text += "\n";
  }
  return text;
}

std::string plugins_as_json(const PluginRegistry& registry) {
  support::NodePlugins list{abi_text(KVH_ABI_MAJOR, KVH_ABI_MINOR), {}, {}};
  for (const auto& directory : registry.directories()) {
    list.directories.push_back({directory.path, directory.note});
  }
  for (const auto& candidate : registry.candidates()) {
    support::ListedPlugin& plugin = list.plugins.emplace_back();
    plugin.file = candidate.path;
    plugin.state = to_string(candidate.state);
    plugin.reason = candidate.reason;
    if (!candidate.manifest) continue;
    plugin.id = candidate.manifest->id;
    plugin.version = candidate.manifest->version;
    plugin.abi = abi_text(candidate.manifest->abi_major, candidate.manifest->abi_minor_required);
    plugin.components.emplace();
    for (const auto& component : candidate.manifest->components) {
      plugin.components->push_back({component.kind, component.name});
    }
  }
  return json::serialize(support::to_json(list));
}

}  // namespace kvhost::host
