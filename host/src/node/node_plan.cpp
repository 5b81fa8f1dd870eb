#include "node/node_plan.hpp"

#include <algorithm>
#include <map>
#include <set>

#include "config/address.hpp"
#include "config/node_schema.hpp"
#include "kvhost/abi/authenticator.h"
#include "kvhost/abi/compaction.h"
#include "kvhost/abi/filter.h"
#include "kvhost/abi/keys.h"
#include "kvhost/abi/replication.h"
#include "kvhost/abi/service.h"
#include "kvhost/abi/transport.h"

namespace kvhost::host {
namespace {

// "[[transport]]" → "transport"
std::string section_name(const std::string& section) {
  std::string name = section;
  std::erase_if(name, [](char c) { return c == '[' || c == ']'; });
  return name;
}

// The store protects the ports of transports. Any other component must protect its own.
void check_listening(const NodeSettings& settings, const PlannedComponent& planned,
                     Diagnostics& diagnostics) {
  const OptionSchema* const option = planned.exposed_option();
  const std::string& kind = planned.component.kind;
  if (option == nullptr || settings.security.allow_insecure || kind == KVH_KIND_TRANSPORT) return;
  const auto& value = planned.values.at(option->path);
  const std::string exposed = planned.context.section + " " + option->path + ": " + value.string +
                              " can be reached from other machines, and ";
  if (!planned.has_flag(KVH_COMPONENT_GUARDS_PORT)) {
    diagnostics.add(value.place, exposed +
                                     "this plugin does not restrict who connects. Listen on "
                                     "127.0.0.1, or set [security] allow_insecure = true.");
  } else if (kind == KVH_KIND_REPLICATION && !settings.authenticators.empty() &&
             !has_peer_tls(planned.values)) {
    diagnostics.add(value.place, exposed +
                                     "a peer can read and write all data without logging in. Set "
                                     "tls_ca, tls_cert and tls_key, or set [security] "
                                     "allow_insecure = true.");
  }
}

// Told here, not by the start of the second: "taken" would send people to look for another program.
void check_distinct_addresses(const NodePlan& plan, Diagnostics& diagnostics) {
  std::map<std::string, std::string> owners;
  const auto check = [&](const PlannedComponent& planned) {
    for (const auto& option : planned.component.options) {
      if (option.type != OptionType::kAddress || option.name() != "listen") continue;
      const auto& value = planned.values.at(option.path);
      const auto address = parse_address(value.string);
      if (!value.is_set || !address || address->port == 0) continue;
      const auto [owner, is_first] =
          owners.try_emplace(address->to_string(), planned.context.section);
      if (is_first) continue;
      // What nobody wrote has no place of its own.
      const SourcePlace& place = value.place.source ? value.place : planned.place;
      diagnostics.add(place, planned.context.section + " " + option.path + ": " + value.string +
                                 " is already used by " + owner->second +
                                 ". Give each listener its own address.");
    }
  };
  if (plan.replication) check(*plan.replication);
  for (const auto& transport : plan.transports) check(transport);
  for (const auto& exporter : plan.exporters) check(exporter);
}

// Commands and private keys are found by the service's name.
void check_distinct_services(const NodePlan& plan, Diagnostics& diagnostics) {
  std::set<std::string> names;
  for (const PlannedComponent& service : plan.services) {
    if (names.insert(service.component.name).second) continue;
    diagnostics.add(service.place, "[[service]] plugin: \"" + service.component.name +
                                       "\" is configured twice. A node runs each service once.");
  }
}

ComponentPage page_of(const PlannedComponent& planned) {
  return {planned.section,       planned.component.name,     planned.component.plugin_id,
          planned.component.doc, &planned.component.options, &planned.values};
}

}  // namespace

const OptionSchema* PlannedComponent::exposed_option() const {
  for (const auto& option : component.options) {
    if (option.type != OptionType::kAddress || option.name() != "listen") continue;
    const auto address = parse_address(values.at(option.path).string);
    if (address && !address->is_loopback()) return &option;
  }
  return nullptr;
}

bool has_peer_tls(const OptionValues& options) {
  const OptionValue* const certificate = options.find("tls_cert");
  return certificate != nullptr && !certificate->string.empty();
}

std::vector<PlannedComponent> plan_components(const NodeSettings& settings,
                                              const std::vector<ComponentSettings>& components,
                                              PluginRegistry& registry, Diagnostics& diagnostics) {
  std::vector<PlannedComponent> all;
  for (const auto& component : components) {
    if (component.is_none()) continue;
    auto planned = plan_component(settings, component, registry, diagnostics);
    if (planned) all.push_back(std::move(*planned));
  }
  return all;
}

std::optional<PlannedComponent> plan_key_provider(const NodeSettings& settings,
                                                  PluginRegistry& registry,
                                                  Diagnostics& diagnostics) {
  if (!settings.key_provider || settings.key_provider->is_none()) return std::nullopt;
  return plan_component(settings, *settings.key_provider, registry, diagnostics);
}

std::vector<ComponentPage> NodePlan::pages() const {
  std::vector<ComponentPage> pages;
  if (compaction) pages.push_back(page_of(*compaction));
  for (const auto& other : alternatives) pages.push_back(page_of(other));
  if (replication) pages.push_back(page_of(*replication));
  for (const auto& transport : transports) pages.push_back(page_of(transport));
  for (const auto& exporter : exporters) pages.push_back(page_of(exporter));
  for (const auto& service : services) pages.push_back(page_of(service));
  for (const auto& filter : filters) pages.push_back(page_of(filter));
  for (const auto& authenticator : authenticators) pages.push_back(page_of(authenticator));
  if (key_provider) pages.push_back(page_of(*key_provider));
  return pages;
}

std::optional<PlannedComponent> plan_component(const NodeSettings& settings,
                                               const ComponentSettings& component,
                                               PluginRegistry& registry, Diagnostics& diagnostics) {
  const std::string section = section_name(component.section);
  auto loaded = registry.load(component_section(section).kind, component.plugin);
  if (!loaded) {
    diagnostics.add(component.place, component.section + " plugin: " + loaded.error().message());
    return std::nullopt;
  }
  PlannedComponent planned;
  planned.component = std::move(*loaded);
  Schema& schema = planned.component.options;
  // The host adds its options to a transport's, unless the plugin has taken the name.
  const auto add = [&](const OptionSchema& added) {
    const auto is_taken = [&](const OptionSchema& own) {
      return own.path == added.path || own.path.starts_with(added.path + ".");
    };
    if (planned.component.kind != KVH_KIND_TRANSPORT || std::ranges::any_of(schema, is_taken)) {
      return false;
    }
    schema.push_back(added);
    return true;
  };
  planned.has_host_tls_option = add(transport_tls_option());
  const bool has_proxies_option = add(trusted_proxies_option());
  planned.context = settings.context_of(component);
  planned.section = section;
  planned.place = component.place;
  planned.settings = component;
  planned.values =
      validate_options(planned.component.options, component.options ? &*component.options : nullptr,
                       planned.context, component.place, diagnostics);
  if (has_proxies_option) {
    auto proxies = net::TrustedProxies::parse(planned.values.at("trusted_proxies").strings);
    if (proxies) {
      planned.proxies = std::move(*proxies);
    } else {
      diagnostics.add(component.place,
                      planned.context.section + " trusted_proxies: " + proxies.error().message());
    }
  }
  check_listening(settings, planned, diagnostics);
  return planned;
}

NodePlan plan_node(const NodeSettings& settings, PluginRegistry& registry,
                   Diagnostics& diagnostics) {
  NodePlan plan;
  const auto plan_one = [&](const ComponentSettings& component) -> std::optional<PlannedComponent> {
    if (component.plugin.empty() || component.is_none()) return std::nullopt;
    return plan_component(settings, component, registry, diagnostics);
  };
  plan.compaction = plan_one(settings.compaction);
  plan.replication = plan_one(settings.replication);
  plan.transports = plan_components(settings, settings.transports, registry, diagnostics);
  plan.exporters = plan_components(settings, settings.exporters, registry, diagnostics);
  plan.services = plan_components(settings, settings.services, registry, diagnostics);
  plan.filters = plan_components(settings, settings.filters, registry, diagnostics);
  plan.authenticators = plan_components(settings, settings.authenticators, registry, diagnostics);
  plan.key_provider = plan_key_provider(settings, registry, diagnostics);
  check_distinct_services(plan, diagnostics);
  check_distinct_addresses(plan, diagnostics);
  return plan;
}

void plan_alternatives(const NodeSettings& settings, PluginRegistry& registry, NodePlan& plan) {
  std::vector<std::pair<std::string, std::string>> names;
  for (const auto& candidate : registry.candidates()) {
    if (!candidate.manifest) continue;
    for (const auto& component : candidate.manifest->components) {
      const bool is_planned = plan.compaction && plan.compaction->component.name == component.name;
      if (component.kind == KVH_KIND_COMPACTION && !is_planned) {
        names.emplace_back("[compaction]", component.name);
      }
      const auto is_named = [&](const auto& one) { return one.component.name == component.name; };
      if (component.kind == KVH_KIND_TRANSPORT && std::ranges::none_of(plan.transports, is_named)) {
        names.emplace_back("[[transport]]", component.name);
      }
      if (component.kind == KVH_KIND_AUTHENTICATOR) {
        names.emplace_back("[[security.authenticator]]", component.name);
      }
      if (component.kind == KVH_KIND_SERVICE) names.emplace_back("[[service]]", component.name);
      if (component.kind == KVH_KIND_FILTER) names.emplace_back("[[filter]]", component.name);
      if (component.kind == KVH_KIND_KEYS) names.emplace_back("[encryption]", component.name);
      if (component.kind == KVH_KIND_REPLICATION) {
        names.emplace_back("[replication]", component.name);
      }
    }
  }
  std::sort(names.begin(), names.end());
  for (const auto& [section, name] : names) {
    ComponentSettings chosen;
    chosen.section = section;
    chosen.plugin = name;
    // Nobody has given them options: those that are required are missing.
    Diagnostics unheard;
    if (auto planned = plan_component(settings, chosen, registry, unheard)) {
      plan.alternatives.push_back(std::move(*planned));
    }
  }
}

std::optional<NodeParts> prepare_node(ConfigRequest request, Diagnostics& diagnostics) {
  NodeParts parts;
  auto settings = read_node_settings(request, diagnostics);
  if (!settings) return std::nullopt;
  parts.request = std::move(request);
  parts.settings = std::move(*settings);
  parts.registry = PluginRegistry::scan(PluginRegistry::search_path(parts.settings.plugin_path));
  parts.plan = plan_node(parts.settings, parts.registry, diagnostics);
  return parts;
}

}  // namespace kvhost::host
