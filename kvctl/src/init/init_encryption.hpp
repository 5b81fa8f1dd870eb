// `kvctl init --encrypt`: the key file and the section [encryption] of new nodes. Only a new
// cluster gets a new key. Nodes that are added later get the keys of an existing node.
//
// Threads:   one.
// Errors:    IO_ERROR if the kernel has no random bytes, or the error of reading an existing file.
#pragma once

#include <filesystem>
#include <string>

#include "kvhost/result.hpp"

namespace kvhost::kvctl {

// The key file's name. It is beside node.toml, and so outside the data directory.
inline constexpr const char* kKeyFile = "keys";

struct NewEncryption {
  std::string section;  // for node.toml; empty if the nodes do not encrypt
  std::string keys;     // the content of the key file; empty if the operator must supply it
  std::string advice;   // the paragraphs to print, each after an empty line

  // With one new key. `path` is the key file as the nodes' configuration names it.
  static Result<NewEncryption> create(const std::string& path = kKeyFile);
  // That of the node whose files are in `model`. If the node has no section, `is_requested` means
  // that the cluster has turned encryption on since its files were written.
  static Result<NewEncryption> inherit(const std::filesystem::path& model, bool is_requested);

  // Returns the text of a node.toml with the section, unless it has one already.
  std::string add_to(const std::string& config) const;
};

}  // namespace kvhost::kvctl
