// What a configuration comes to once the plugins are known: every component found, and its options
// checked against its schema. Nothing is created yet.
//
// Threads:   the control thread.
// Errors:    every mistake goes to the diagnostics, so that all are reported at once.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "config/config_pages.hpp"
#include "config/node_settings.hpp"
#include "config/option_values.hpp"
#include "kvhost/healing/rejoiner.hpp"
#include "kvhost/net/trusted_proxies.hpp"
#include "plugin/loaded_component.hpp"
#include "plugin/plugin_registry.hpp"

namespace kvhost::host {

struct PlannedComponent {
  LoadedComponent component;
  OptionValues values;
  ValueContext context;
  std::string section;  // "transport"
  SourcePlace place;    // of the name
  // The host has added the option `tls` to this transport.
  bool has_host_tls_option = false;
  ComponentSettings settings{};  // what it was planned from
  net::TrustedProxies proxies{};  // empty if the plugin has its own option of that name

  // `flag` is one of KVH_COMPONENT_….
  bool has_flag(uint32_t flag) const { return (component.descriptor->flags & flag) != 0; }
  // The option named "listen" that other machines can reach, or null.
  const OptionSchema* exposed_option() const;
};

struct NodePlan {
  std::optional<PlannedComponent> compaction;
  std::optional<PlannedComponent> replication;
  std::vector<PlannedComponent> transports;
  std::vector<PlannedComponent> exporters;
  std::vector<PlannedComponent> services;
  std::vector<PlannedComponent> filters;
  std::vector<PlannedComponent> authenticators;
  std::optional<PlannedComponent> key_provider;
  // The components that could be chosen instead; for the reference page alone.
  std::vector<PlannedComponent> alternatives;

  std::vector<ComponentPage> pages() const;
};

// Maps the libraries that `settings` names. Where a component cannot be had, it is missing in the
// plan and the diagnostics say why.
NodePlan plan_node(const NodeSettings& settings, PluginRegistry& registry,
                   Diagnostics& diagnostics);

std::vector<PlannedComponent> plan_components(const NodeSettings& settings,
                                              const std::vector<ComponentSettings>& components,
                                              PluginRegistry& registry, Diagnostics& diagnostics);

// Returns nothing without a section [encryption], or after adding to the diagnostics.
std::optional<PlannedComponent> plan_key_provider(const NodeSettings& settings,
                                                  PluginRegistry& registry,
                                                  Diagnostics& diagnostics);

// Whether a strategy's options turn TLS on between peers.
bool has_peer_tls(const OptionValues& options);

// One component by name, with `options` (may be null), for a switch on a living node.
std::optional<PlannedComponent> plan_component(const NodeSettings& settings,
                                               const ComponentSettings& component,
                                               PluginRegistry& registry, Diagnostics& diagnostics);

// Fills in `alternatives`: the components that the registry knows and that the default
// configuration does not use.
void plan_alternatives(const NodeSettings& settings, PluginRegistry& registry, NodePlan& plan);

// All that a node is made of.
struct NodeParts {
  ConfigRequest request;
  NodeSettings settings;
  NodePlan plan;
  PluginRegistry registry;
  // The plugin that the configuration names, if the node runs its saved section instead.
  std::optional<std::string> configured_strategy{};
  RejoinStart rejoin{};
};

// Everything that can be known before anything is opened. None when the text is no TOML.
std::optional<NodeParts> prepare_node(ConfigRequest request, Diagnostics& diagnostics);

}  // namespace kvhost::host
