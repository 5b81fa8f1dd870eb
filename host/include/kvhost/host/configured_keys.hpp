// Loads the encryption keys of a node that is not running, from the provider in its configuration.
//
// Threads:   any one. It blocks for as long as the provider does.
// Lifetime:  the provider is created, started, stopped and destroyed within the call.
// Errors:    CONFIG_ERROR for the file, the provider's name or its options. PLUGIN_ERROR, with the
//            provider's name and the cause, if it fails to deliver the keys.
#pragma once

#include <string>
#include <vector>

#include "kvhost/result.hpp"

namespace kvhost::host {

// Without a section [encryption], there are no keys and `is_enabled` is false.
struct ConfiguredKeys {
  std::vector<std::string> keys;  // 32 raw bytes each, the preferred key first
  bool is_enabled = false;        // if false, the keys are only for reading
};

// The provider logs its warnings to stderr.
Result<ConfiguredKeys> load_configured_keys(const std::string& config_file);

}  // namespace kvhost::host
