#include "compaction/policy_arguments.hpp"

#include <algorithm>
#include <boost/algorithm/string/trim.hpp>
#include <filesystem>

#include "kvhost/host/plugin_manifest.hpp"
#include "support/user_path.hpp"

namespace kvhost::kvctl {
namespace {

Result<std::vector<host::PolicyChoice>> choices_in(Invocation& call, const std::string& argument) {
  // The path of a file may contain a brace too.
  std::size_t path_size = std::min(argument.find(".so"), argument.size());
  if (std::error_code ignored;
      !std::filesystem::exists(argument.substr(0, path_size) + ".so", ignored))
    path_size = 0;
  const std::size_t brace = std::min(argument.find('{', path_size), argument.size());
  const std::string subject = boost::trim_copy(argument.substr(0, brace));
  const std::string options = argument.substr(brace);
  const std::size_t suffix = subject.ends_with(".so") ? subject.size() - 3 : subject.rfind(".so:");
  if (suffix == std::string::npos) {
    if (subject.empty() || subject.find_first_of("=:, ") != std::string::npos) {
      return call.usage("\"" + argument +
                        "\" is not a policy; write NAME, FILE.so or 'NAME { OPTION = VALUE }'");
    }
    return std::vector<host::PolicyChoice>{{subject, "", options}};
  }
  KVHOST_TRY_ASSIGN(const auto file, support::expand_path(subject.substr(0, suffix + 3)));
  const std::string wanted = subject.substr(std::min(suffix + 4, subject.size()));
  const Result<host::PluginManifest> manifest = host::read_plugin_manifest(file.path);
  if (!manifest) return manifest.error().with_context(file.path);
  std::vector<host::PolicyChoice> choices;
  for (const host::ManifestComponent& component : manifest->components) {
    if (component.kind != KVH_KIND_COMPACTION) continue;
    if (wanted.empty() || wanted == component.name) {
      choices.push_back({component.name, file.path, options});
    }
  }
  if (!choices.empty()) return choices;
  return call.usage(file.path + " has no compaction policy" +
                    (wanted.empty() ? "" : " named " + wanted) +
                    "; `kvctl plugin inspect` shows its components");
}

}  // namespace

Result<std::vector<ComparedPolicy>> policies_to_compare(Invocation& call,
                                                        const host::OfflinePolicies& plugins) {
  std::vector<std::string> arguments;
  for (const std::string& argument : call.arguments) {
    if (argument.starts_with('{') && !arguments.empty()) {
      arguments.back() += argument;
    } else {
      arguments.push_back(argument);
    }
  }
  std::vector<host::PolicyChoice> choices;
  if (arguments.empty()) choices = plugins.installed();
  for (const std::string& argument : arguments) {
    KVHOST_TRY_ASSIGN(const auto named, choices_in(call, argument));
    choices.insert(choices.end(), named.begin(), named.end());
  }
  if (choices.empty()) {
    return call.usage("no compaction policy is installed; name a plugin file, or pass --config");
  }
  std::vector<ComparedPolicy> policies;
  for (const host::PolicyChoice& choice : choices) {
    const bool has_namesake = std::ranges::any_of(choices, [&](const host::PolicyChoice& other) {
      return other.name == choice.name && other.file != choice.file;
    });
    std::string label = has_namesake && !choice.file.empty() ? choice.file + ":" : "";
    label += choice.name + (choice.options.empty() ? "" : " " + choice.options);
    if (plugins.uses_configured_options(choice)) label += " (as configured)";
    policies.push_back({choice, std::move(label)});
  }
  return policies;
}

}  // namespace kvhost::kvctl
