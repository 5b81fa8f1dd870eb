// plugin list, reload and new.
#include <filesystem>
#include <fstream>

#include "cluster/all_nodes.hpp"
#include "json_path.hpp"
#include "kvhost/host/plugin_list.hpp"
#include "kvhost/shell_text.hpp"
#include "plugin/commands.hpp"
#include "plugin/plugin_template.hpp"
#include "text.hpp"

namespace kvhost::kvctl {

namespace fs = std::filesystem;
namespace json = boost::json;

namespace {

std::vector<std::vector<std::string>> plugin_rows(const json::value& answer) {
  std::vector<std::vector<std::string>> rows = {{"COMPONENT", "KIND", "PLUGIN", "STATE", "FILE"}};
  for (support::ListedPlugin& plugin : from_json<NodePlugins>(answer).plugins) {
    const std::string id = plugin.id.value_or("") + " " + plugin.version.value_or("");
    // A file without components gets a row too.
    if (!plugin.components || plugin.components->empty()) plugin.components.emplace(1);
    for (const auto& [kind, name] : *plugin.components) {
      rows.push_back({name, kind, id, plugin.state, plugin.file});
    }
  }
  return rows;
}

Status run_plugin_list(Invocation& call) {
  if (call.has("all")) {
    const auto format = call.format == Format::kText ? host::PluginListFormat::kText
                                                     : host::PluginListFormat::kJson;
    KVHOST_TRY_ASSIGN(const auto list, host::list_plugins(std::nullopt, format));
    if (call.format == Format::kTable) {
      call.print_table(plugin_rows(json::parse(list)));
    } else {
      call.streams.out << list << (call.format == Format::kJson ? "\n" : "");
    }
    return {};
  }
  KVHOST_TRY_ASSIGN(auto* const client, call.client());
  KVHOST_TRY_ASSIGN(const auto answer, client->info("plugins"));
  if (call.format == Format::kJson) {
    call.streams.out << answer << '\n';
    return {};
  }
  boost::system::error_code failure;
  const json::value list = json::parse(answer, failure);
  if (failure) return {StatusCode::PROTOCOL_ERROR, "the node's response is not valid JSON"};
  call.print_table(plugin_rows(list));
  return {};
}

std::string reload_text(const json::value& answer) {
  std::string text;
  for (const json::value& change : array_at(answer, {"changes"}))
    (text += text_at(change, {})) += '\n';
  for (const json::value& change : array_at(answer, {"needs_restart"})) {
    text.append("needs a restart of the node: ").append(text_at(change, {})) += '\n';
  }
  if (text.empty()) {
    text =
        "no file of a running plugin has changed; to start a new plugin, add it to the "
        "configuration and send SIGHUP\n";
  }
  return text.substr(0, text.size() - 1);
}

Status run_plugin_reload(Invocation& call) {
  json::object arguments;
  if (!call.arguments.empty()) arguments["name"] = call.arguments[0];
  if (call.has("all"))
    return run_on_all_nodes(call, "plugin-reload", arguments, &reload_text).status();
  KVHOST_TRY_ASSIGN(const json::value answer, call.run_on_node("plugin-reload", arguments));
  call.print(reload_text(answer), answer.get_object());
  mention_other_nodes(call, call.streams.out);
  return {};
}

Status run_plugin_new(Invocation& call) {
  auto project = new_plugin_project(call.arguments[0], call.arguments[1]);
  if (!project) return call.usage(project.error().message());
  const fs::path folder(call.arguments[1]);
  std::error_code failure;
  if (fs::exists(folder, failure)) {
    return {StatusCode::CONFLICT, folder.string() + " already exists; choose another name"};
  }
  json::array files;
  for (const auto& file : *project) {
    const fs::path path = folder / file.path;
    fs::create_directories(path.parent_path(), failure);
    std::ofstream out(path, std::ios::binary);
    out << file.text;
    out.close();
    if (failure || !out) return {StatusCode::IO_ERROR, path.string() + ": cannot be written"};
    files.emplace_back(path.string());
  }
  std::string text = "created " + folder.string() + ":";
  for (const auto& file : *project) text += "\n  " + file.path;
  const std::string name = shell_path(folder);
  text += "\nbuild it: cmake -S " + name + " -B " + name + "/build && cmake --build " + name +
          "/build && ctest --test-dir " + name +
          "/build\nif CMake does not find kvhost, add -DCMAKE_PREFIX_PATH=<installation prefix>";
  call.print(text, {{"files", std::move(files)}});
  return {};
}

}  // namespace

std::vector<CommandSpec> plugin_commands() {
  constexpr std::string_view kGroup = "plugins";
  return {
      {kGroup,
       "plugin list",
       "",
       "list the node's plugins",
       0,
       0,
       {{"all", "", "list the plugin files installed on this machine, without contacting a node"}},
       &run_plugin_list},
      {kGroup,
       "plugin inspect",
       "FILE",
       "show a plugin file's manifest",
       1,
       1,
       {},
       &run_plugin_inspect,
       "Does not run any of the plugin's code. Exits with code 1 if this version of kvhost could "
       "not load it."},
      {kGroup,
       "plugin validate",
       "FILE",
       "run the conformance checks on a plugin",
       1,
       1,
       {{"seed", "N", "the random seed (default: 1)"},
        {"junit", "FILE", "also write the results to FILE as JUnit XML"},
        {"options", "FILE",
         "a TOML file with options for the component, if the defaults are not enough"},
        {"samples", "FILE",
         "a TOML file with requests for a transport, and the replies that it must send"},
        {"component", "NAME", "check only this component"},
        {"check", "NAME", "run only this check"}},
       &run_plugin_validate,
       "Each check runs the plugin's code in a separate process with a time limit. Exits with code "
       "1 if a check fails."},
      {kGroup,
       "plugin schema",
       "FILE",
       "list the options that a plugin file declares",
       1,
       1,
       {{"toml", "", "print a complete example configuration in TOML"}},
       &run_plugin_schema,
       "Loads the plugin and calls its entry function, but creates no component."},
      {kGroup,
       "plugin new",
       "KIND NAME",
       "create a new plugin project in the directory NAME",
       2,
       2,
       {},
       &run_plugin_new,
       "KIND is compaction, transport, replication, metrics, authenticator, service, filter or "
       "keys."},
      {kGroup,
       "plugin reload",
       "[NAME]",
       "load new and changed plugin files into the running node",
       0,
       1,
       {{"all", "", "reload every member of every shard, and stop at the first that fails"}},
       &run_plugin_reload,
       "NAME limits the reload to one component. If the new code fails to start, the old code "
       "keeps "
       "running. To add or remove a component, edit the configuration file and send the node "
       "SIGHUP."},
      {kGroup,
       "service",
       "[NAME [COMMAND [ARGUMENT=VALUE…]]]",
       "list the node's services, or run a command of one",
       0,
       SIZE_MAX,
       {},
       &run_service,
       "Without COMMAND, lists the commands and their arguments."},
  };
}

}  // namespace kvhost::kvctl
