#include "kvhost/host/offline_policies.hpp"

#include <algorithm>
#include <filesystem>
#include <map>
#include <set>
#include <utility>

#include "adapters/compaction_adapter.hpp"
#include "kvhost/version.h"
#include "node/chosen_policy.hpp"
#include "node/node_plan.hpp"
#include "plugin/component_instance.hpp"
#include "services/host_services.hpp"

namespace kvhost::host {
namespace {

// A policy with everything that it borrows.
struct OfflinePolicy {
  explicit OfflinePolicy(ServiceSettings settings) : services(std::move(settings), *log) {}

  std::unique_ptr<Log> log = Log::to_stderr(LogLevel::kWarning, LogFormat::kText);
  HostServices services;
  std::unique_ptr<ComponentInstance> instance;
  std::optional<CompactionAdapter> adapter;
};

}  // namespace

Result<OfflinePolicies> OfflinePolicies::read(const std::optional<std::string>& config_file) {
  Diagnostics diagnostics;
  std::optional<NodeSettings> settings = read_node_settings({config_file, {}}, diagnostics);
  if (!settings || !diagnostics.empty()) return diagnostics.to_status();
  OfflinePolicies policies;
  policies.settings_ = std::make_shared<const NodeSettings>(std::move(*settings));
  return policies;
}

const engine::Options& OfflinePolicies::engine_options() const { return settings_->engine; }

std::vector<PolicyChoice> OfflinePolicies::installed() const {
  const auto registry = PluginRegistry::scan(PluginRegistry::search_path(settings_->plugin_path));
  std::map<std::string, std::set<std::string>> plugins_by_name;
  for (const PluginCandidate& candidate : registry.candidates()) {
    if (!candidate.manifest) continue;
    for (const ManifestComponent& component : candidate.manifest->components) {
      if (component.kind != KVH_KIND_COMPACTION) continue;
      plugins_by_name[component.name].insert(candidate.manifest->id);
    }
  }
  std::vector<PolicyChoice> choices;
  for (const auto& [name, plugins] : plugins_by_name) {
    for (const std::string& id : plugins) {
      choices.push_back({plugins.size() == 1 ? name : (id + '/').append(name)});
    }
  }
  return choices;
}

bool OfflinePolicies::uses_configured_options(const PolicyChoice& choice) const {
  const ComponentSettings& configured = settings_->compaction;
  return choice.options.empty() && is_configured_policy(*settings_, choice.name) &&
         configured.options && !configured.options->members.empty();
}

Status OfflinePolicies::check_configured_policy() const {
  auto registry = PluginRegistry::scan(PluginRegistry::search_path(settings_->plugin_path));
  return registry.file_of(KVH_KIND_COMPACTION, settings_->compaction.plugin).status();
}

Result<std::shared_ptr<CompactionPolicy>> OfflinePolicies::start(
    const PolicyChoice& choice, const std::string& data_dir) const {
  PluginRegistry registry =
      choice.file.empty()
          ? PluginRegistry::scan(PluginRegistry::search_path(settings_->plugin_path))
          : PluginRegistry::of_file(choice.file);
  const auto chosen = chosen_policy(*settings_, choice.name, choice.options, choice.name,
                                    choice.name + " " + choice.options);
  if (!chosen) return Status(StatusCode::CONFIG_ERROR, chosen.error().message());
  Diagnostics diagnostics;
  const auto planned = plan_component(*settings_, *chosen, registry, diagnostics);
  if (!planned || !diagnostics.empty()) return diagnostics.to_status();

  ServiceSettings services;
  services.node_id = settings_->id;
  services.host_version = KVHOST_VERSION;
  services.data_dir = std::filesystem::absolute(data_dir);
  const auto policy = std::make_shared<OfflinePolicy>(std::move(services));
  const std::string& name = planned->component.name;
  auto instance = ComponentInstance::create(planned->component, policy->services.host_for(name),
                                            planned->values, planned->context, diagnostics);
  if (!instance) return diagnostics.empty() ? instance.error() : diagnostics.to_status();
  policy->instance = std::move(*instance);
  KVHOST_TRY(policy->instance->start());
  CompactionAdapter& adapter = policy->adapter.emplace(policy->instance->table<kvh_compaction>(),
                                                       policy->instance->self(), name);
  return std::shared_ptr<CompactionPolicy>(policy, &adapter);
}

}  // namespace kvhost::host
