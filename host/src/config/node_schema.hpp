// The host's own sections of node.toml, declared with the same words as a plugin's options.
//
// Threads:   any; built once.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "config/option_schema.hpp"

namespace kvhost::host {

struct SectionSchema {
  std::string name;
  std::string doc;
  Schema options;
};

// [node], [engine], [watch], [security].
const std::vector<SectionSchema>& host_sections();
const Schema& section_schema(std::string_view name);

// A section that names a component: its kind, and the one key beside `options`.
struct ComponentSection {
  std::string name;  // "compaction"
  std::string doc;
  std::string kind;  // "kvhost.compaction/1"
  bool repeated;     // [[transport]]
  bool may_be_none;  // plugin = "none" goes without
  // Keys of the host's own beside `plugin` and `options`.
  Schema own_options;
};
const std::vector<ComponentSection>& component_sections();
const ComponentSection& component_section(std::string_view name);

inline constexpr const char* kAuthenticatorSection = "security.authenticator";
inline constexpr const char* kEncryptionSection = "encryption";

// The host adds this option to every transport that does not declare one named "tls".
const OptionSchema& transport_tls_option();
const OptionSchema& trusted_proxies_option();

}  // namespace kvhost::host
