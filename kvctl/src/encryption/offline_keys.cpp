#include "encryption/offline_keys.hpp"

#include "kvhost/engine/encryption.hpp"
#include "kvhost/host/configured_keys.hpp"

namespace kvhost::kvctl {

Status add_configured_keys(const Invocation& call) {
  const auto file = call.option("config");
  if (!file) return {};
  KVHOST_TRY_ASSIGN(const host::ConfiguredKeys configured, host::load_configured_keys(*file));
  for (const std::string& key : configured.keys) KVHOST_TRY(engine::add_key(key).status());
  return {};
}

Status check_stored_keys(const std::string& database) {
  // The command's own reader reports a file that cannot be read.
  auto usage =
      engine::stored_key_usage(engine::posix_file_system(), database).value_or(engine::KeyUsage());
  // Only the MANIFEST says which history files are still in use.
  usage.history.clear();
  for (const engine::KeyId key : usage.keys()) KVHOST_TRY(engine::check_key(key, database));
  return {};
}

Status check_listed_keys(const backup::Listing& listing, const std::string& path) {
  for (const std::string& text : listing.keys) {
    KVHOST_TRY(engine::check_key(engine::parse_key_id(text).value_or(engine::kPlaintext), path));
  }
  return {};
}

std::string missing_key_remedy(const Invocation& call) {
  const auto file = call.option("config");
  if (!file)
    return "Pass --config FILE, where FILE is the configuration of a node that has this key.";
  return "Add this key to the provider in [encryption] of " + *file + ", and repeat the command.";
}

}  // namespace kvhost::kvctl
