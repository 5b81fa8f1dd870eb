#include "kvhost/host/configured_keys.hpp"

#include <utility>

#include "kvhost/version.h"
#include "node/key_loader.hpp"

namespace kvhost::host {

Result<ConfiguredKeys> load_configured_keys(const std::string& config_file) {
  Diagnostics diagnostics;
  const std::optional<NodeSettings> settings = read_node_settings({config_file, {}}, diagnostics);
  if (!settings || !diagnostics.empty()) return diagnostics.to_status();
  if (!settings->key_provider) return ConfiguredKeys();

  ServiceSettings offered;
  offered.node_id = settings->id;
  offered.host_version = KVHOST_VERSION;
  offered.data_dir = settings->data_dir;
  const auto log = Log::to_stderr(LogLevel::kWarning, LogFormat::kText);
  HostServices services(std::move(offered), *log);
  return load_node_keys(*settings, services);
}

}  // namespace kvhost::host
