#include "node/key_loader.hpp"

#include <sys/resource.h>

#include <chrono>
#include <fstream>
#include <utility>

#include "crash/code_map.hpp"
#include "kvhost/detail/load_keys.hpp"
#include "node/node_plan.hpp"
#include "plugin/component_instance.hpp"
#include "support/watched_call.hpp"

namespace kvhost::host {
namespace {

// The provider's own code would select the exit code, and systemd does not retry all of them. A key
// service that is down for a moment must not keep the node down.
Status provider_failure(const Status& cause) {
  return {StatusCode::PLUGIN_ERROR, "cannot load the encryption keys: " + cause.message()};
}

// A core dump would hold the keys and cached data. The kernel ignores the limit if it pipes dumps
// to a program. The filter then keeps the memory out of them, provided that /proc is mounted.
Status disable_core_dumps() {
  std::ofstream("/proc/self/coredump_filter") << "0\n";
  const rlimit none{0, 0};
  if (::setrlimit(RLIMIT_CORE, &none) == 0) return {};
  return provider_failure({StatusCode::IO_ERROR, "core dumps cannot be turned off"});
}

Result<std::vector<std::string>> call_load(const ComponentInstance& provider) {
  static constexpr support::CallSite kLoad = support::blocking_call("load");
  const std::string name = provider.component().describe();
  const PluginCall call(name);
  const support::WatchedCall watched(kLoad, provider.self());
  auto keys = detail::load_keys(provider.table<kvh_keys>(), provider.self());
  if (keys) return keys;
  return keys.error().with_context(name);
}

}  // namespace

Result<ConfiguredKeys> load_node_keys(const NodeSettings& settings, HostServices& services) {
  if (!settings.key_provider) return ConfiguredKeys();
  KVHOST_TRY(disable_core_dumps());
  Diagnostics diagnostics;
  PluginRegistry registry = PluginRegistry::scan(PluginRegistry::search_path(settings.plugin_path));
  const auto planned = plan_component(settings, *settings.key_provider, registry, diagnostics);
  if (!planned || !diagnostics.empty()) return diagnostics.to_status();

  const auto created =
      ComponentInstance::create(planned->component, services.host_for(planned->component.name),
                                planned->values, planned->context, diagnostics);
  if (!created) {
    return diagnostics.empty() ? provider_failure(created.error()) : diagnostics.to_status();
  }
  ComponentInstance& provider = **created;
  if (const Status started = provider.start(); !started) return provider_failure(started);
  auto keys = call_load(provider);
  provider.stop(std::chrono::steady_clock::now() + settings.drain_timeout);
  if (!keys) return provider_failure(keys.error());
  return ConfiguredKeys{std::move(*keys), settings.is_encryption_enabled()};
}

}  // namespace kvhost::host
