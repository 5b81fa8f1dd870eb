// Runs the compaction policies of plugins without a node, for an engine that the caller opens.
//
// Threads:   any one.
// Errors:    CONFIG_ERROR for the configuration, a name or an option. Otherwise the plugin's error.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "kvhost/compaction.hpp"
#include "kvhost/engine/options.hpp"
#include "kvhost/result.hpp"

namespace kvhost::host {

struct NodeSettings;

struct PolicyChoice {
  std::string name;
  std::string file{};     // the plugin; if it is empty, the plugin path is searched
  std::string options{};  // as for `kvctl compaction use --options`
};

class OfflinePolicies {
 public:
  // Without a file, it uses the built-in configuration.
  static Result<OfflinePolicies> read(const std::optional<std::string>& config_file);

  const engine::Options& engine_options() const;
  // The policies in the plugin path. It runs no code of a plugin.
  std::vector<PolicyChoice> installed() const;
  // Whether the policy gets its options from the configuration file.
  bool uses_configured_options(const PolicyChoice& choice) const;
  // Fails if the policy that the configuration names is not in the plugin path.
  Status check_configured_policy() const;

  // Loads the plugin, and creates and starts the policy, which logs its warnings to stderr.
  Result<std::shared_ptr<CompactionPolicy>> start(const PolicyChoice& choice,
                                                  const std::string& data_dir) const;

 private:
  std::shared_ptr<const NodeSettings> settings_;
};

}  // namespace kvhost::host
