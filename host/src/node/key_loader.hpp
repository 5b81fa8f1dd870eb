// Loads the encryption keys from the provider that [encryption] names, at startup or at a reload.
//
// Threads:   the control thread. It blocks for as long as the provider does.
// Lifetime:  the provider is created, started, stopped and destroyed within the call.
// Errors:    CONFIG_ERROR for the provider's name or options. Any other failure is a PLUGIN_ERROR
//            with the provider's name and the cause, whatever code the provider has returned.
#pragma once

#include "config/node_settings.hpp"
#include "kvhost/host/configured_keys.hpp"
#include "services/host_services.hpp"

namespace kvhost::host {

// `settings` may be those that a reload is about to put in force. The provider is looked up in
// their plugin path, so a new plugin file takes effect. With a provider, it also turns off the
// process's core dumps.
Result<ConfiguredKeys> load_node_keys(const NodeSettings& settings, HostServices& services);

}  // namespace kvhost::host
