// Every command of kvctl, once: parsing, help, completion and the reference page come from here.
//
// Threads:   constant data.
#pragma once

#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "invocation.hpp"

namespace kvhost::kvctl {

struct OptionSpec {
  std::string_view name;   // without dashes
  std::string_view value;  // what follows it; empty for a flag
  std::string_view doc;
};

struct CommandSpec {
  std::string_view group;
  std::string_view name;       // "put", "plugin list"
  std::string_view arguments;  // "KEY VALUE"
  std::string_view summary;
  std::size_t min_arguments = 0;
  std::size_t max_arguments = 0;
  std::vector<OptionSpec> options;
  Status (*run)(Invocation&) = nullptr;
  std::string_view details = {};  // for the help of the command
  bool uses_space = false;  // whether --space sets Invocation::space
};

const std::vector<CommandSpec>& command_table();
const std::vector<OptionSpec>& global_options();

// The rows of each family, which FAMILY/FAMILY_commands.cpp defines.
std::vector<CommandSpec> data_commands();
std::vector<CommandSpec> history_commands();
std::vector<CommandSpec> transfer_commands();
std::vector<CommandSpec> lease_commands();
std::vector<CommandSpec> node_commands();
std::vector<CommandSpec> compaction_commands();
std::vector<CommandSpec> activity_commands();
std::vector<CommandSpec> backup_commands();
std::vector<CommandSpec> cluster_commands();
std::vector<CommandSpec> shard_commands();
std::vector<CommandSpec> init_commands();
std::vector<CommandSpec> user_commands();
std::vector<CommandSpec> encryption_commands();
std::vector<CommandSpec> offline_commands();
std::vector<CommandSpec> plugin_commands();
std::vector<CommandSpec> tools_commands();

}  // namespace kvhost::kvctl
