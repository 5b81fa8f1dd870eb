#include "init/init_encryption.hpp"

#include <sys/random.h>

#include <cerrno>
#include <sstream>
#include <system_error>

#include "init/init_layout.hpp"
#include "kvhost/abi/keys.h"
#include "kvhost/base64.hpp"

namespace kvhost::kvctl {
namespace {

constexpr const char* kEncryptionWarning =
    "\n\nThe nodes encrypt their data. Keep a copy of the keys apart from the data and its "
    "backups:\na lost key is lost data. kvhost 0.5.0 cannot read encrypted data.";

std::string key_file_section(const std::string& path) {
  return "[encryption]\nplugin = \"key-file\"\noptions.path = \"" + path + "\"\n";
}

// The lines of [encryption] and of its subtables, without comments and empty lines.
std::string encryption_section_of(std::string config) {
  std::erase(config, '\r');
  if (config.starts_with("\xef\xbb\xbf")) config.erase(0, 3);
  std::istringstream lines(config);
  std::string section;
  bool is_inside = false;
  for (std::string line; std::getline(lines, line);) {
    std::string bare = line;
    std::erase_if(bare, [](char c) { return c == ' ' || c == '\t' || c == '"' || c == '\''; });
    if (bare.starts_with('[') && line[line.find_first_not_of(" \t")] == '[') {
      is_inside = bare.starts_with("[encryption]") || bare.starts_with("[encryption.") ||
                  bare.starts_with("[[encryption.");
    }
    if (is_inside && !bare.empty() && !bare.starts_with('#')) section += line + "\n";
  }
  return section;
}

}  // namespace

Result<NewEncryption> NewEncryption::create(const std::string& path) {
  std::string key(KVH_ENCRYPTION_KEY_BYTES, '\0');
  // A request of at most 256 bytes is never cut short.
  while (::getrandom(key.data(), key.size(), 0) < 0) {
    if (errno == EINTR) continue;
    return Status(StatusCode::IO_ERROR,
                  "cannot generate a key: " + std::generic_category().message(errno));
  }
  return NewEncryption{
      key_file_section(path), encode_base64(key) + "\n",
      kEncryptionWarning + ("\nThe key is in each file named `" + std::string(kKeyFile) + "`.")};
}

Result<NewEncryption> NewEncryption::inherit(const std::filesystem::path& model,
                                             bool is_requested) {
  std::error_code failure;
  NewEncryption inherited;
  if (exists(model / "node.toml", failure)) {
    KVHOST_TRY_ASSIGN(const std::string config, read_init_file(model / "node.toml"));
    inherited.section = encryption_section_of(config);
  }
  if (inherited.section.empty() && !is_requested) return inherited;
  if (inherited.section.empty()) inherited.section = key_file_section(kKeyFile);
  inherited.advice = kEncryptionWarning;
  if (!exists(model / kKeyFile, failure)) {
    inherited.advice +=
        "\n\nNo key was written, because a new node needs the cluster's existing keys. Before you "
        "start it,\ncopy a running member's key file to the path in [encryption], or set up the "
        "same provider.";
    return inherited;
  }
  KVHOST_TRY_ASSIGN(inherited.keys, read_init_file(model / kKeyFile));
  inherited.advice += "\n\nThe keys were copied from " + (model / kKeyFile).string() +
                      ".\nIf the cluster has other keys by now, copy a running member's key file "
                      "instead.";
  return inherited;
}

std::string NewEncryption::add_to(const std::string& config) const {
  if (section.empty() || !encryption_section_of(config).empty()) return config;
  return config + "\n" + section;
}

}  // namespace kvhost::kvctl
